# shellcheck shell=bash
# Builds the program when that is needed. Sourced after setup.sh;
# the caller sets `root` to the repository.

# setup_build: builds dist/, unless it is newer than all of its sources.
setup_build() {
  (
    cd "${root:?}" || exit 1
    # The build begins by emptying dist/, so one at a time.
    if command -v flock >/dev/null; then
      exec 8<package.json
      flock 8
    fi
    setup_build_is_current && exit 0
    setup_say 'building'
    setup_quietly node --run build 8<&-
  ) || { setup_say 'the build failed'; return 1; }
}

setup_build_is_current() {
  [ -e dist/main.js ] || return 1
  [ -z "$(find src package.json package-lock.json rolldown.config.ts scripts/*.ts -newer dist/main.js)" ]
}
