# shellcheck shell=bash
# Builds the PATH of a machine that has only what the README asks for. It needs Debian or Ubuntu.

# bare_path_create DIRECTORY: fills a new directory with links to the programs of a base system, Node and npm.
bare_path_create() {
  local program
  mkdir "$1"
  bare_path_list_base_system | while read -r program; do
    if [ -x "$program" ]; then ln -sf "$program" "$1"; fi
  done
  # No package lists awk, because it is a link to one of several implementations.
  bare_path_add "$1" awk node npm npx
}

bare_path_list_base_system() {
  # shellcheck disable=SC2016  # dpkg-query fills these in
  dpkg-query --show --showformat '${db:Status-Status} ${Priority} ${binary:Package} ${Essential}\n' |
    awk '$1 == "installed" && ($2 == "required" || $4 == "yes") { print $3 }' |
    xargs dpkg-query --listfiles | grep -E '^(/usr)?/s?bin/[^/]+$'
}

# bare_path_add DIRECTORY PROGRAM...: links those of the programs that are in the PATH.
bare_path_add() {
  local name program
  for name in "${@:2}"; do
    if program="$(command -v "$name")"; then ln -sf "$program" "$1"; fi
  done
}
