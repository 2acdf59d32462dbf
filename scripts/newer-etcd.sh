#!/usr/bin/env bash
# Provides an etcd one minor version newer than the installed one, as etcd is upgraded one at a time, and
# prints the directory that has its etcd and etcdctl: the only line on stdout, progress goes to stderr.
#
#   scripts/newer-etcd.sh [--quick]
#
#   --quick      download nothing (only 1 and 2 below), otherwise exit code 3
#   --help       this text
#
# The first of these that has it and runs:
#
#   1. the directory that NEWER_ETCD names; if that has none, this ends with exit code 2
#   2. the cache of earlier downloads
#   3. the packages of Debian 13, from the mirrors of this machine's apt sources: unpacked, not installed
#   4. the official release, its published checksums verified
#
# 2 to 4 have etcd 3.5, so they are of use only where the installed one is 3.4.
set -euo pipefail

root="$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd -P)"
# shellcheck source=scripts/lib/setup.sh
. "$root/scripts/lib/setup.sh"
# shellcheck source=scripts/lib/etcd.sh
. "$root/scripts/lib/etcd.sh"

etcd_release=3.5.16

quick=''
case "${1:-}" in
  '') ;;
  --quick) quick=1 ;;
  *) setup_usage "$1" ;;
esac

# The tests also look for etcd there, as a last resort.
PATH="$PATH${KUBEBUILDER_ASSETS:+:$KUBEBUILDER_ASSETS}"

is_newer() {
  case "$(etcd_version "$1/etcd")" in
    "$wanted".*) "$1/etcdctl" version >/dev/null 2>&1 ;;
    *) return 1 ;;
  esac
}

print_and_exit() { printf '%s\n' "$1"; exit 0; }

installed="$(etcd_version etcd || true)"
case "$installed" in
  3.*.*) ;;
  '') setup_say 'no etcd is installed, so there is no next version to fetch'; exit 1 ;;
  *) setup_say "the installed etcd is $installed; which version comes next is known for 3.x only"; exit 1 ;;
esac
minor="${installed#3.}"
wanted="3.$((${minor%%.*} + 1))"

if [ -n "${NEWER_ETCD:-}" ]; then
  if is_newer "$NEWER_ETCD"; then print_and_exit "$NEWER_ETCD"; fi
  setup_say "NEWER_ETCD ($NEWER_ETCD) has no etcd $wanted, which follows the installed $installed." \
    'Name another directory, or unset it to have one found'
  exit 2
fi
for dir in "$programs"/newer-etcd-*; do
  if is_newer "$dir"; then print_and_exit "$dir"; fi
done
[ -z "$quick" ] || exit 3
case "$etcd_release" in
  "$wanted".*) ;;
  *)
    setup_say "the installed etcd is $installed, whose next minor version is $wanted;" \
      "only $etcd_release can be fetched here, but NEWER_ETCD can name a directory with $wanted"
    exit 1
    ;;
esac
if etcd_from_suite newer-etcd-debian trixie && is_newer "$programs/newer-etcd-debian"; then
  print_and_exit "$programs/newer-etcd-debian"
fi
if why="$(etcd_from_release "newer-etcd-$etcd_release")" && is_newer "$programs/newer-etcd-$etcd_release"; then
  print_and_exit "$programs/newer-etcd-$etcd_release"
fi
setup_say "no etcd $wanted: not in Debian 13's packages, and $why; NEWER_ETCD can name a directory with it"
exit 1
