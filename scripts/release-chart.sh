#!/usr/bin/env bash
# Packs the chart of a release, whose default image is that release's, as etcd-guard-VERSION.tgz.
#
#   scripts/release-chart.sh IMAGE DIR
#
#   IMAGE    of etcd-guard, by tag or by digest: ghcr.io/owner/etcd-guard@sha256:…
#   DIR      where the file goes
#   --help   this text
#
#   HELM     which Helm (default: what scripts/helm.sh finds)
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
helm="${HELM:-$("$root/scripts/helm.sh")}"

scratch="$(mktemp -d)"
trap 'rm -rf "$scratch"' EXIT
cp -R "$root/deploy/chart" "$scratch/etcd-guard"
values="$scratch/etcd-guard/values.yaml"
for line in "repository: $image_name" "tag: '$image_tag'" "digest: '$image_digest'"; do
  sed -i.before "/^image:/,/^\$/s|^  ${line%%:*}: .*|  $line|" "$values"
  grep -qxF "  $line" "$values" || { echo "release-chart.sh: values.yaml takes no $line" >&2; exit 1; }
done
notes="$scratch/etcd-guard/templates/NOTES.txt"
sed -i.before 's/isPackaged := false/isPackaged := true/' "$notes"
rm "$values.before" "$notes.before"
while read -r file; do link_to_source "$file"; done <<<"$(find "$scratch/etcd-guard" -type f)"
mkdir -p "$dir"
"$helm" package "$scratch/etcd-guard" --destination "$dir" >/dev/null
