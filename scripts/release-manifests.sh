#!/usr/bin/env bash
# Renders the manifests of a release, each in one file that `kubectl apply -f` takes without this repository.
# It adds the alert rules, the dashboard and uninstall.sh.
#
#   scripts/release-manifests.sh IMAGE DIR
#
#   IMAGE    of etcd-guard, by tag or by digest: ghcr.io/owner/etcd-guard@sha256:…
#   DIR      where the files go
#   --help   this text
#
#   KUBECTL  which kubectl (default: what scripts/kubectl.sh finds)
#   ETCD_GUARD_SOURCE_URL
#            where this version's files can be read; paths of pages become links below it
#
# It needs no cluster.
set -euo pipefail

usage() { sed -n '2,/^set -/{/^set -/d;s/^# \{0,1\}//;p;}' "${BASH_SOURCE[0]}"; }
case "${1:-}" in -h | --help) usage; exit 0 ;; esac
[ $# -eq 2 ] || { usage >&2; exit 2; }

root="$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd -P)"
# shellcheck source=scripts/lib/release.sh
. "$root/scripts/lib/release.sh"
parse_image "$1"
dir="$2"
kubectl="${KUBECTL:-$("$root/scripts/kubectl.sh")}"

# Kustomizations refer to others by relative paths only.
scratch="$(mktemp -d "$root/.release.XXXXXX")"
trap 'rm -rf "$scratch"' EXIT
mkdir -p "$dir"

# render FOLDER FILE: a folder below deploy/, with that image.
render() {
  cat >"$scratch/kustomization.yaml" <<END
resources: [../deploy/$1]
images:
- name: etcd-guard
  newName: $image_name
  newTag: '$image_tag'
  digest: '$image_digest'
END
  "$kubectl" kustomize "$scratch" >"$dir/$2"
  link_to_source "$dir/$2"
}

render webhook install.yaml
render overlays/webhook/cert-manager install-cert-manager.yaml
render overlays/webhook/fail-open install-fail-open.yaml
render etcd etcd.yaml

# copy PATH [FILE]: a file of this repository.
copy() {
  local file="$dir/${2:-${1##*/}}"
  cp "$root/$1" "$file"
  link_to_source "$file"
}

copy deploy/webhook/components/monitoring/etcd-guard.rules.yml
copy deploy/webhook/components/dashboard/etcd-guard.json dashboard.json
copy scripts/uninstall.sh
