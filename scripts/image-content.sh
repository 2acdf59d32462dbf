#!/usr/bin/env bash
# Runs the Dockerfile's build stage without a container and says how large our part of the image is:
# what the Dockerfile copies besides Node and the base. Exits with 1 if that is more than 5 MB compressed.
#
#   scripts/image-content.sh [DIR]
#
#   DIR      keep the files here, laid out as in the image (default: they are deleted)
#   --help   this text
#
# The commands are the RUN lines of the Dockerfile, on a copy of the files that .dockerignore lets in.
set -euo pipefail

usage() { sed -n '2,/^set -/{/^set -/d;s/^# \{0,1\}//;p;}' "${BASH_SOURCE[0]}"; }
case "${1:-}" in -h | --help) usage; exit 0 ;; esac

root="$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)"
limit=5000000
# shellcheck source=scripts/lib/setup.sh
. "$root/scripts/lib/setup.sh"
setup_node

scratch="$(mktemp -d)"
trap 'rm -rf "$scratch"' EXIT
context="$scratch/context" content="${1:-$scratch/content}"
mkdir -p "$context" "$content/bin"

# .dockerignore excludes everything, and then includes single names.
sed -n 's/^!//p' "$root/.dockerignore" | tar -C "$root" -cf - -T - | tar -C "$context" -xf -

# The RUN lines of the build stage, without their --mount options.
sed -n '/ AS build$/,/^FROM .* AS node$/s/^RUN \(--mount=[^ ]* \)*//p' "$root/Dockerfile" >"$scratch/commands"
grep -q . "$scratch/commands" || { echo 'image-content.sh: found no RUN line in the Dockerfile' >&2; exit 1; }
while read -r command; do
  printf 'image-content.sh: %s\n' "$command" >&2
  (cd "$context" && bash -euc "$command") >&2
done <"$scratch/commands"

cp -Rp "$context/app" "$content/"
install -m 755 "$context/etcd-guard" "$content/bin/etcd-guard"

plain="$(tar -C "$content" -cf - app bin | wc -c)"
compressed="$(tar -C "$content" -cf - app bin | gzip -9 | wc -c)"
printf 'ours: %d bytes, %d compressed (at most %d)\n' "$plain" "$compressed" "$limit"
[ "$compressed" -le "$limit" ]
