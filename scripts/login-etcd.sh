#!/usr/bin/env bash
# Provides an etcd that requires authentication for Status, as 3.4.42, 3.5.28, 3.6 and later do, and prints the
# directory that has its etcd and etcdctl: the only line on stdout, progress goes to stderr.
#
#   scripts/login-etcd.sh [--quick]
#
#   --quick      download nothing (only 1 and 2 below), otherwise exit code 3
#   --help       this text
#
# The first of these that has it and runs:
#
#   1. the directory that LOGIN_ETCD names; if that has none, this ends with exit code 2
#   2. the cache of earlier downloads
#   3. the packages of Debian testing, from the mirrors of this machine's apt sources: unpacked, not installed
#   4. the official release, its published checksums verified
set -euo pipefail

root="$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd -P)"
# shellcheck source=scripts/lib/setup.sh
. "$root/scripts/lib/setup.sh"
# shellcheck source=scripts/lib/etcd.sh
. "$root/scripts/lib/etcd.sh"

etcd_release=3.5.30

quick=''
case "${1:-}" in
  '') ;;
  --quick) quick=1 ;;
  *) setup_usage "$1" ;;
esac

# use_if_suitable DIRECTORY: prints it and ends the script if its etcd runs and demands a login for Status.
use_if_suitable() {
  local major minor patch
  IFS=. read -r major minor patch <<<"$(etcd_version "$1/etcd")"
  if ((major > 3 || (major == 3 && (minor > 5 || (minor == 5 && patch >= 28) || (minor == 4 && patch >= 42))))) &&
    "$1/etcdctl" version >/dev/null 2>&1; then
    printf '%s\n' "$1"
    exit 0
  fi
}

if [ -n "${LOGIN_ETCD:-}" ]; then
  use_if_suitable "$LOGIN_ETCD"
  setup_say "LOGIN_ETCD ($LOGIN_ETCD) has no etcd that demands a login for Status (3.4.42, 3.5.28, 3.6 or later)." \
    'Name another directory, or unset it to have one found'
  exit 2
fi
for dir in "$programs"/login-etcd-*; do
  use_if_suitable "$dir"
done
[ -z "$quick" ] || exit 3
if etcd_from_suite login-etcd-debian testing; then
  use_if_suitable "$programs/login-etcd-debian"
fi
if why="$(etcd_from_release "login-etcd-$etcd_release")"; then
  use_if_suitable "$programs/login-etcd-$etcd_release"
fi
setup_say "no etcd that demands a login for Status: not in Debian testing's packages, and $why;" \
  'LOGIN_ETCD can name a directory with one'
exit 1
