#!/usr/bin/env bash
# Runs the scenarios of test/cluster on a throwaway cluster. `--help` lists them, and shows how to prepare the cluster.
set -euo pipefail

root="$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd -P)"
# shellcheck source=scripts/lib/setup.sh
. "$root/scripts/lib/setup.sh"

setup_node </dev/null || exit 1
exec node "$root/test/cluster/main.ts" "$@"
