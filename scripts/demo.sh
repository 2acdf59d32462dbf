#!/usr/bin/env bash
# Shows what etcd-guard does, with a real three-member etcd and, if they are available, a real kube-apiserver, kubectl
# and Prometheus. It checks the outcome of each step, and takes about a minute.
#
#   scripts/demo.sh [--keep] [--no-kubernetes]
#
#   --keep             leaves all of it running at the end, with commands to try, until Ctrl-C
#   --no-kubernetes    posts the reviews that an API server would send, even if there is one
#   --help             this text
#
# The first run installs npm packages, builds, and fetches etcd if there is none. If that requires sudo or a package
# manager, the script asks on a terminal, and otherwise prints the command. Root is not asked in a container or without
# a terminal. Kubernetes and Prometheus are fetched without sudo. Without Prometheus, the demo reads /metrics itself.
# The demo's own processes and files are removed when it ends, also after a failure.
# Exit code: 0 if all steps passed, 1 if one failed.
set -euo pipefail

root="$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd -P)"

usage() { sed -n '2,/^set -/{/^set -/d;s/^# \{0,1\}//;p;}' "${BASH_SOURCE[0]}"; }

for argument in "$@"; do
  case "$argument" in
    --keep | --no-kubernetes) ;;
    -h | --help) usage; exit 0 ;;
    *) usage >&2; exit 2 ;;
  esac
done

# shellcheck source=scripts/lib/setup.sh
. "$root/scripts/lib/setup.sh"
# shellcheck source=scripts/lib/etcd.sh
. "$root/scripts/lib/etcd.sh"
# shellcheck source=scripts/lib/build.sh
. "$root/scripts/lib/build.sh"
# npm would leave a compile cache in the temporary directory.
export NODE_DISABLE_COMPILE_CACHE=1
setup_node
setup_etcd
setup_build

# exec, so that Ctrl-C and other signals reach the process that cleans up.
exec node "$root/scripts/demo/main.ts" "$@"
