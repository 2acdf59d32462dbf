#!/usr/bin/env bash
# Runs test/cluster/operations on a throwaway cluster. `--help` lists the scenarios, and shows how to prepare the cluster.
set -euo pipefail

root="$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd -P)"
# shellcheck source=scripts/lib/setup.sh
. "$root/scripts/lib/setup.sh"

setup_node </dev/null || exit 1
exec node "$root/test/cluster/operations/main.ts" "$@"
