# shellcheck shell=bash
# What the scripts that build a release share.

source_url="${ETCD_GUARD_SOURCE_URL:-}"
source_url="${source_url%/}"
# It becomes part of sed's commands, and of YAML.
if [[ ! "$source_url" =~ ^(https?://[A-Za-z0-9_.:/@%+~-]+)?$ ]]; then
  echo "${0##*/}: ETCD_GUARD_SOURCE_URL must look like https://github.com/OWNER/REPOSITORY/blob/TAG: $source_url" >&2
  exit 2
fi

# link_to_source FILE...: turns paths of pages into links below ETCD_GUARD_SOURCE_URL, if that is set.
# An alert keeps its `runbook`, which users' templates may read, and gets the `runbook_url` that tools look for.
# scripts/source-links.ts does the same for the program.
link_to_source() {
  local file
  [ -n "$source_url" ] || return 0
  for file; do
    sed -E -i.before -e '/^ *runbook: docs\//{p;s/runbook:/runbook_url:/;}' \
      -e "s#([ (])(\.\./\.\./)?docs/#\1$source_url/docs/#g" \
      -e "s#\]\(\.\./#]($source_url/deploy/#g" "$file"
    rm "$file.before"
  done
}

# parse_image IMAGE: sets image_name, and image_digest or else image_tag. Exits if it has neither.
# shellcheck disable=SC2034  # for the caller
parse_image() {
  if [[ ! "$1" =~ ^([a-z0-9/._:-]+)(@(sha256:[0-9a-f]+)|:([A-Za-z0-9_.-]+))$ ]]; then
    echo "${0##*/}: $1 is no image with a tag or a digest" >&2
    exit 2
  fi
  image_name="${BASH_REMATCH[1]}" image_digest="${BASH_REMATCH[3]}" image_tag="${BASH_REMATCH[4]}"
}
