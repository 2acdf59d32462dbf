#!/usr/bin/env bash
# Prints the path of a kubectl whose kustomize supports components (1.21 and newer): the only line on
# stdout. It renders what is in deploy/; for a real API server take the kubectl that belongs to it.
#
#   scripts/kubectl.sh [--help]
#
# The one in KUBEBUILDER_ASSETS if that is set, and otherwise the one in the PATH. If the latter is missing or too old,
# the one of scripts/kubernetes.sh.
# Exit code: 2 if KUBEBUILDER_ASSETS names what can't be used, 3 if there is none.
set -euo pipefail

root="$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd -P)"
# shellcheck source=scripts/lib/setup.sh
. "$root/scripts/lib/setup.sh"

[ $# -eq 0 ] || setup_usage "$1"

take_if_new_enough() {
  local minor
  minor="$("$1" version --client -o json 2>/dev/null | sed -n 's/.*"minor": *"\([0-9]*\).*/\1/p')" || return 0
  if [ "${minor:-0}" -ge 21 ]; then printf '%s\n' "$1"; exit; fi
}

# The tests set the variable, so that they don't depend on the machine's kubectl.
[ -n "${KUBEBUILDER_ASSETS:-}" ] || take_if_new_enough "$(command -v kubectl)"
found="$("$root/scripts/kubernetes.sh")"
printf '%s\n' "$found/kubectl"
