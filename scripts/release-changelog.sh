#!/usr/bin/env bash
# Checks that the changelog is ready for a release: the version's section must have a date. A pre-release, such as
# 1.2.3-rc.1, needs neither a section nor a date.
#
#   scripts/release-changelog.sh VERSION <CHANGELOG.md
#
#   --help   this text
#
# Exit code: 0 if the changelog is ready, 1 if it is not, 2 for wrong usage.
set -euo pipefail

usage() { sed -n '2,/^set -/{/^set -/d;s/^# \{0,1\}//;p;}' "${BASH_SOURCE[0]}"; }
case "${1:-}" in -h | --help) usage; exit 0 ;; esac
[ $# -eq 1 ] || { usage >&2; exit 2; }

version="$1"
case "$version" in *-*) exit 0 ;; esac

heading="$(awk -v version="$version" '$1 == "##" && $2 == version')"
[[ ! "$heading" =~ \([0-9]{4}-[0-9]{2}-[0-9]{2}\) ]] || exit 0

if [ -z "$heading" ]; then problem="has no section for $version"; else problem="has no date in \"$heading\""; fi
cat >&2 <<END
release-changelog.sh: CHANGELOG.md $problem. Give the section the heading "## $version ($(date +%F))", and commit.
Then delete the tag v$version, here and on GitHub, and push it again for that commit.
END
exit 1
