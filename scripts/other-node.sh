#!/usr/bin/env bash
# Provides the Node of another release line, and prints the directory that has its `node`: the only line
# on stdout.
#
#   scripts/other-node.sh 20|22|26
#
#   --help       this text
#
# It comes from the official release, its published checksum verified, or else from conda-forge by
# micromamba, mamba or conda, and is cached in ${XDG_CACHE_HOME:-$HOME/.cache}/etcd-guard. To run
# tests on it:
#
#   "$(scripts/other-node.sh 26)/node" node_modules/vitest/vitest.mjs run --project integration
#
# Exit code: 3 if there is none.
set -euo pipefail

root="$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd -P)"
# shellcheck source=scripts/lib/setup.sh
. "$root/scripts/lib/setup.sh"
# shellcheck source=scripts/lib/programs.sh
. "$root/scripts/lib/programs.sh"

case "${1:-}" in
  20) release=20.20.2 ;; # conda-forge/nodejs
  22) release=22.22.3 ;; # conda-forge/nodejs
  26) release=26.10.0 ;; # conda-forge/nodejs
  *) setup_usage "${1:-}" ;;
esac

fetch_release() {
  programs_from_release "https://nodejs.org/dist/v$release" \
    "node-v$release-$programs_system-${programs_arch/amd64/x64}.tar.gz" SHASUMS256.txt
}

programs_get "node-$release" node "nodejs=$release" fetch_release ||
  { setup_say "no Node $release: $why"; exit 3; }
printf '%s\n' "$programs/node-$release"
