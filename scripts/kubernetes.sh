#!/usr/bin/env bash
# Provides a real kube-apiserver, kube-controller-manager, kube-scheduler and kubectl, and prints
# the directory they are in: the only line on stdout, progress goes to stderr.
#
#   export KUBEBUILDER_ASSETS="$(scripts/kubernetes.sh)"
#
#   --oldest     the oldest release that etcd-guard runs on, whatever KUBEBUILDER_ASSETS names
#   --quick      gives up on a download that would take minutes (--no-build is the same)
#   --help       this text
#
# The first of these that has them:
#
#   1. the directory that KUBEBUILDER_ASSETS names
#   2. the cache of earlier downloads
#   3. the official release, its published checksums verified (macOS: envtest's, which has
#      no kube-controller-manager and no kube-scheduler)
#   4. conda-forge, by micromamba, mamba or conda
#
# Exit code: 2 if KUBEBUILDER_ASSETS names what can't be used, 3 if there is none.
#
#   KUBE_CACHE       where downloads are kept (default ${XDG_CACHE_HOME:-$HOME/.cache}/etcd-guard)
#   KUBE_DOWNLOAD    the host of the official release, for a copy of it
#                    (default https://dl.k8s.io/release)
set -euo pipefail

root="$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd -P)"
# shellcheck source=scripts/lib/setup.sh
. "$root/scripts/lib/setup.sh"
# shellcheck source=scripts/lib/programs.sh
. "$root/scripts/lib/programs.sh"

release=1.34.3 # conda-forge/kubernetes-server
oldest=1.30.3
# Of the same minor versions as those two.
envtest=1.34.1
oldest_envtest=1.30.0
envtest_url=https://github.com/kubernetes-sigs/controller-tools/releases/download
programs="${KUBE_CACHE:-$programs}"

wanted='kube-apiserver kubectl'
[ "$programs_system" = darwin ] || wanted="$wanted kube-controller-manager"

for argument in "$@"; do
  case "$argument" in
    --oldest) release="$oldest" envtest="$oldest_envtest" KUBEBUILDER_ASSETS='' ;;
    # About 200 MiB in a minute or two.
    --quick | --no-build) programs_slowest=1500000 ;;
    *) setup_usage "$argument" ;;
  esac
done

fetch_release() {
  local name archive="envtest-v$envtest-darwin-$programs_arch.tar.gz"
  if [ "$programs_system" = darwin ]; then
    # The archive also has the etcd that goes with it.
    programs_from_release "$envtest_url/envtest-v$envtest" "$archive" "$archive.sha512" &&
      find . -mindepth 2 -type f -exec mv {} . ';'
    return
  fi
  for name in $wanted; do
    programs_from_release "${KUBE_DOWNLOAD:-https://dl.k8s.io/release}/v$release/bin/$programs_system/$programs_arch" \
      "$name" "$name.sha256" || return
  done
}

if [ -n "${KUBEBUILDER_ASSETS:-}" ]; then
  # shellcheck disable=SC2086  # a list of words
  why="$(programs_run "$KUBEBUILDER_ASSETS" $wanted)" || {
    setup_say "KUBEBUILDER_ASSETS ($KUBEBUILDER_ASSETS) can't be used: $why." \
      "Name another directory, or unset it to have one found"
    exit 2
  }
  cd "$KUBEBUILDER_ASSETS" && pwd -P
  exit
fi
# Only one file of tests needs it, so KUBEBUILDER_ASSETS may lack it.
[ "$programs_system" = darwin ] || wanted="$wanted kube-scheduler"
programs_get "kubernetes-$release" "$wanted" "kubernetes-server=$release kubernetes-client=$release" fetch_release || {
  setup_say "no Kubernetes $release: $why. KUBEBUILDER_ASSETS can name a directory that has it"
  exit 3
}
printf '%s\n' "$programs/kubernetes-$release"
