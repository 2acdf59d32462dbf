#!/usr/bin/env bash
# Builds etcd-guard if that is needed, and runs `etcd-guard restore STATEFULSET -n NAMESPACE` with the other arguments.
#
#   scripts/restore.sh NAMESPACE STATEFULSET [OPTION]... [-- FLAG...]
#
# Environment:
#   KUBECTL           the kubectl command, with optional arguments such as --context (default kubectl)
#   BUSYBOX_IMAGE     the same as --busybox-image
#   RESTORE_TIMEOUT   the same as --timeout, in seconds
#
set -euo pipefail

root="$(cd -P "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)"
# shellcheck source=scripts/lib/setup.sh
. "$root/scripts/lib/setup.sh"
# shellcheck source=scripts/lib/build.sh
. "$root/scripts/lib/build.sh"

misused() { setup_say "$* (see --help)"; exit 2; }

run() {
  # stdin is kept for the answer to the question.
  { setup_node && setup_build; } </dev/null || exit 1
  exec node "$root/dist/main.js" restore "$@"
}

[[ "${RESTORE_TIMEOUT:-1}" =~ ^[1-9][0-9]*$ ]] || misused 'RESTORE_TIMEOUT has to be a number of seconds'
names=() options=("--timeout=${RESTORE_TIMEOUT:-420}s" ${BUSYBOX_IMAGE:+"--busybox-image=$BUSYBOX_IMAGE"})
while [[ $# -gt 0 && "$1" != -- ]]; do
  case "$1" in
    -h | --help) (setup_usage --help); run --help ;;
    --undo | --force | --yes | -y | -*=*) options+=("$1") ;;
    -*)
      options+=("$1")
      [[ $# -eq 1 || "$2" = --* ]] || { options+=("$2"); shift; }
      ;;
    *) names+=("$1") ;;
  esac
  shift
done
[[ ${#names[@]} -eq 2 && -n "${names[0]}" && -n "${names[1]#*/}" ]] || misused 'name a namespace and a StatefulSet'
run "${names[1]#*/}" -n "${names[0]}" "${options[@]}" "$@"
