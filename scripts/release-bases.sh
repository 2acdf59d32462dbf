#!/usr/bin/env bash
# Prints the Dockerfile's base images as build arguments, each with its digest. Where the Dockerfile has only a tag,
# the registry is asked what that stands for now.
#
#   scripts/release-bases.sh [DOCKERFILE]
#
# It needs docker with buildx, and jq.
set -euo pipefail

usage() { sed -n '2,/^set -/{/^set -/d;s/^# \{0,1\}//;p;}' "${BASH_SOURCE[0]}"; }
case "${1:-}" in -h | --help) usage; exit 0 ;; esac
[ $# -le 1 ] || { usage >&2; exit 2; }

grep '^ARG [A-Z_]*_IMAGE=' "${1:-$(dirname "${BASH_SOURCE[0]}")/../Dockerfile}" | while read -r _ argument; do
  image="${argument#*=}"
  if [[ "$image" != *@sha256:* ]]; then
    # That of the index, which covers all platforms.
    digest="$(docker buildx imagetools inspect --format '{{json .Manifest}}' "$image" </dev/null | jq -r .digest)" || digest=''
    [[ "$digest" = sha256:* ]] || { echo "release-bases.sh: found no digest of $image" >&2; exit 1; }
    argument+="@$digest"
  fi
  printf '%s\n' "$argument"
done
