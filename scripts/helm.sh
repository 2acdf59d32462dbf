#!/usr/bin/env bash
# Prints the path of a Helm, 3.17 or newer: the only line on stdout.
#
#   scripts/helm.sh [--major 3|4] [--help]
#
# With --major, it is a Helm of that major version. The first of these:
#
#   1. the helm in the PATH
#   2. the official release, its published checksum verified
#   3. conda-forge, by micromamba, mamba or conda
#
# 2 and 3 are kept in ${XDG_CACHE_HOME:-$HOME/.cache}/etcd-guard. Exit code: 3 if there is none.
set -euo pipefail

root="$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd -P)"
# shellcheck source=scripts/lib/setup.sh
. "$root/scripts/lib/setup.sh"
# shellcheck source=scripts/lib/programs.sh
. "$root/scripts/lib/programs.sh"

major=''
case "$*" in
  '') ;;
  '--major '[34]) major="$2" ;;
  *) setup_usage "$1" ;;
esac
case "$major" in
  3) release=3.19.0 ;; # conda-forge/kubernetes-helm
  *) release=4.2.0 ;; # conda-forge/kubernetes-helm
esac

fetch_release() {
  local archive="helm-v$release-$programs_system-$programs_arch.tar.gz"
  programs_from_release https://get.helm.sh "$archive" "$archive.sha256sum"
}

# From 3.17 on, Helm can take over objects that kubectl has applied.
case "$(helm version --template '{{.Version}}' 2>/dev/null)" in
  '' | v2.* | v3.?.* | v3.1[0-6].*) ;;
  "v$major"*) command -v helm; exit ;;
esac
programs_get "helm-$release" helm "kubernetes-helm=$release" fetch_release ||
  { setup_say "no Helm ${major:-3.17 or newer}: $why. Install one"; exit 3; }
printf '%s\n' "$programs/helm-$release/helm"
