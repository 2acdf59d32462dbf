#!/usr/bin/env bash
# Prints the path of a Prometheus server: the only line on stdout. It installs nothing, and never needs sudo.
#
#   scripts/prometheus.sh [--help]
#
# The first of these:
#
#   1. the prometheus in the PATH
#   2. the official release, its published checksum verified, unless the download would take minutes
#   3. the package of Debian or Ubuntu, unpacked and not installed
#   4. conda-forge, by micromamba, mamba or conda
#
# 2 to 4 are kept in ${XDG_CACHE_HOME:-$HOME/.cache}/etcd-guard. 3 and 4 answer queries, but may have no web pages.
# Exit code: 3 if there is none.
#
#   PROMETHEUS_DOWNLOAD    the URL of the official releases, for a copy of them
#                          (default https://github.com/prometheus/prometheus/releases/download)
set -euo pipefail

root="$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd -P)"
# shellcheck source=scripts/lib/setup.sh
. "$root/scripts/lib/setup.sh"
# shellcheck source=scripts/lib/programs.sh
. "$root/scripts/lib/programs.sh"

release=3.5.0 # github.com/prometheus/prometheus
release_url="${PROMETHEUS_DOWNLOAD:-https://github.com/prometheus/prometheus/releases/download}"
# About 120 MiB in two minutes.
programs_slowest=1000000

[ $# -eq 0 ] || setup_usage "$1"

fetch_release() {
  programs_from_release "$release_url/v$release" \
    "prometheus-$release.$programs_system-$programs_arch.tar.gz" sha256sums.txt
}

fetch_debian() {
  local lists=(-o "Dir::State::Lists=$PWD/apt/lists" -o "Dir::Cache=$PWD/apt/cache" -o Acquire::Languages=none)
  if ! command -v apt-get >/dev/null || ! command -v dpkg-deb >/dev/null; then
    echo 'there is no apt-get'
    return 1
  fi
  mkdir -p apt/lists/partial apt/cache/archives/partial
  # The machine's package lists may be missing or stale, and only root can update them. So fetch lists of our own.
  if ! run_apt download prometheus && ! { run_apt "${lists[@]}" update && run_apt "${lists[@]}" download prometheus; }; then
    echo "apt-get can't download the package prometheus"
    return 1
  fi
  # Only the program, because the init script is also named prometheus.
  dpkg-deb --fsys-tarfile ./*.deb | tar -x ./usr/bin/prometheus || { echo "the package can't be unpacked"; return 1; }
  rm -r apt ./*.deb
}

# As root, apt-get would download as the user _apt, who can't write here.
run_apt() { apt-get -qq -o APT::Sandbox::User=root "$@" >/dev/null 2>&1 </dev/null; }

print_and_exit() { printf '%s\n' "$programs/prometheus-$1/prometheus"; exit; }

# fetch_and_exit NAME COMMAND...: ends the script if the command provides Prometheus, and otherwise adds to `causes`.
fetch_and_exit() {
  local name="$1" cause
  shift
  if cause="$(programs_keep "prometheus-$name" prometheus "$@")"; then print_and_exit "$name"; fi
  causes="${causes:+$causes, and }$cause"
}

if prometheus --help >/dev/null 2>&1; then
  command -v prometheus
  exit
fi
for name in "$release" debian conda; do
  if programs_run "$programs/prometheus-$name" prometheus >/dev/null; then print_and_exit "$name"; fi
done

setup_say 'fetching Prometheus (once)'
causes=''
fetch_and_exit "$release" fetch_release
fetch_and_exit debian fetch_debian
fetch_and_exit conda programs_from_conda prometheus
setup_say "no Prometheus: $causes"
exit 3
