#!/usr/bin/env bash
# Prints the path of the pinned ShellCheck: the only line on stdout. Each release finds other things, so no other is used.
#
#   scripts/shellcheck.sh [--help]
#
# The first of these:
#
#   1. the one in the PATH, if it is that release
#   2. the official release for Linux, its checksum verified
#   3. conda-forge, by micromamba, mamba or conda
#
# 2 and 3 are kept in ${XDG_CACHE_HOME:-$HOME/.cache}/etcd-guard. Exit code: 3 if there is none.
set -euo pipefail

root="$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd -P)"
# shellcheck source=scripts/lib/setup.sh
. "$root/scripts/lib/setup.sh"
# shellcheck source=scripts/lib/programs.sh
. "$root/scripts/lib/programs.sh"

release=0.11.0 # conda-forge/shellcheck

[ $# -eq 0 ] || setup_usage "$1"

# The release has no file of checksums.
fetch_release() {
  local digest platform
  platform="$programs_system.$(uname -m)"
  case "$platform" in
    linux.x86_64) digest=8c3be12b05d5c177a04c29e3c78ce89ac86f1595681cab149b65b97c4e227198 ;;
    linux.aarch64) digest=12b331c1d2db6b9eb13cfca64306b1b157a86eb69db83023e261eaa7e7c14588 ;;
    *) echo "no download is pinned for $platform"; return 1 ;;
  esac
  programs_from_digest "https://github.com/koalaman/shellcheck/releases/download/v$release" \
    "shellcheck-v$release.$platform.tar.xz" "$digest"
}

if [ "$(shellcheck --version 2>/dev/null | sed -n 's/^version: //p')" = "$release" ]; then
  command -v shellcheck
  exit
fi
programs_get "shellcheck-$release" shellcheck "shellcheck=$release" fetch_release ||
  { setup_say "no ShellCheck $release: $why. Put one in the PATH"; exit 3; }
printf '%s\n' "$programs/shellcheck-$release/shellcheck"
