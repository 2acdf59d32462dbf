#!/usr/bin/env bash
# Runs test/cluster/repairs on a throwaway cluster. --help lists the scenarios and the variables.
set -euo pipefail

root="$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd -P)"
# shellcheck source=scripts/lib/setup.sh
. "$root/scripts/lib/setup.sh"

setup_node || exit 1
exec node "$root/test/cluster/repairs/main.ts" "$@"
