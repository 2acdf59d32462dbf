# shellcheck shell=bash
# Installs what the scripts need on a fresh machine. Sourced; the
# caller sets `root` to the repository. All messages go to stderr.

: "${root:?}"

setup_say() { printf '%s: %s\n' "${0##*/}" "$*" >&2; }

# setup_quietly COMMAND...: runs the command without input, and shows its output only if it fails.
setup_quietly() {
  local log
  log="$("$@" 2>&1 </dev/null)" && return
  [ -z "$log" ] || printf '%s\n' "$log" >&2
  return 1
}

# setup_usage ARGUMENT: prints the script's header comment and exits, with code 2 unless ARGUMENT is -h or --help.
setup_usage() {
  local usage='2,/^set -/{/^set -/d;s/^# \{0,1\}//;p;}'
  case "$1" in
    -h | --help) sed -n "$usage" "$0"; exit ;;
    *) sed -n "$usage" "$0" >&2; exit 2 ;;
  esac
}

# setup_confirm COMMAND...: succeeds if this command, which changes the system, may run. On a terminal it asks.
# Otherwise it prints the command and fails. Root is asked only if somebody is likely to be there to answer.
setup_confirm() {
  local answer=''
  if [ "$(id -u)" -eq 0 ] && { ! setup_is_interactive || setup_is_in_container; }; then
    setup_say "running $*"
    return
  fi
  if setup_is_interactive; then
    # shellcheck disable=SC2016  # the backticks are quotation marks
    printf '%s: run `%s`? [y/N] ' "${0##*/}" "$*" >&2
    read -r answer || echo >&2
  fi
  case "$answer" in
    [yY] | [yY][eE][sS]) ;;
    *) setup_say "not run without your consent; to run it yourself: $*"; return 1 ;;
  esac
}

setup_is_interactive() { [ -t 0 ] && [ -t 2 ] && [ -z "${CI:-}" ]; }

setup_is_in_container() {
  [ -e /.dockerenv ] || [ -e /run/.containerenv ] || [ -n "${container:-}${KUBERNETES_SERVICE_HOST:-}" ]
}

# setup_change_system COMMAND...: runs the command if setup_confirm allows it.
setup_change_system() { setup_confirm "$@" && setup_quietly "$@"; }

# setup_change_system_as_root COMMAND...: the same, with sudo for other users than root.
setup_change_system_as_root() {
  if [ "$(id -u)" -eq 0 ]; then setup_change_system "$@"; else setup_change_system sudo "$@"; fi
}

# A plain user's PATH on Debian has no sbin, where etcd may be.
PATH="$PATH:/usr/local/sbin:/usr/sbin"

# setup_node: installs the packages of package-lock.json if needed, and puts the pinned Node in the PATH.
# Where npm has none for this machine, a supported Node in the PATH is used.
setup_node() {
  command -v npm >/dev/null || setup_programs npm || return 1
  (
    cd "$root" || exit 1
    # Two scripts may be started at once, and npm ci begins by removing everything.
    if command -v flock >/dev/null; then
      exec 8<package-lock.json
      flock 8
    fi
    setup_modules_are_current && exit 0
    setup_say 'installing npm packages (once)'
    setup_install_modules >&2 8<&-
  ) || { setup_say 'npm could not install the packages'; return 1; }
  export PATH="$root/node_modules/.bin:$PATH"
}

# npm skips native packages that don't support the Node it runs on, such as Node 18. So it runs on the pinned one. It
# is fetched too, because a distribution's npm may not run on another Node than its own.
setup_install_modules() (
  export npm_config_audit=false npm_config_fund=false npm_config_loglevel=error npm_config_update_notifier=false
  tools="$(mktemp -d)" || exit
  trap 'rm -rf "$tools"' EXIT
  node -p '
    const { allowScripts, devDependencies: { node } } = require("./package.json");
    JSON.stringify({ allowScripts, dependencies: { node, npm: "11.19.1" } })' >"$tools/package.json" || exit
  if ! (cd "$tools" && npm install) >"$tools/log" 2>&1; then
    if ! setup_node_is_supported; then
      cat "$tools/log"
      setup_say "npm could not install the pinned Node, and $(node --version) is not supported:" \
        "put Node $(node -p 'require("./package.json").engines.node') first in the PATH"
      exit 1
    fi
    # The package `node` fetches its program in an install script. No other package needs one.
    export npm_config_ignore_scripts=true
    (cd "$tools" && setup_quietly npm install) || exit
    setup_say "npm could not install the pinned Node; going on with $(node --version) from the PATH"
  fi
  PATH="$tools/node_modules/.bin:$PATH" setup_quietly npm ci
)

# A Node that can't run TypeScript is too old as well.
setup_node_is_supported() {
  node -e '
    const { checkNodejsVersion } = require("./src/cli/nodejs-version.ts");
    const problem = checkNodejsVersion(process.versions.node, require("./package.json").engines.node);
    process.exit(problem?.kind === "unsupported" ? 1 : 0);' 2>/dev/null
}

# Compares contents, because file times are unreliable after a checkout or an npm install.
setup_modules_are_current() {
  local PATH="$PWD/node_modules/.bin:$PATH"
  [ -e node_modules/.package-lock.json ] && setup_node_is_supported &&
    node -e 'require("rolldown")' 2>/dev/null &&
    node -e '
      const packages = (file) => JSON.parse(require("node:fs").readFileSync(file, "utf8")).packages;
      const there = packages("node_modules/.package-lock.json");
      const same = ([path, { optional, integrity }]) =>
        path === "" || optional || there[path]?.integrity === integrity;
      process.exit(Object.entries(packages("package-lock.json")).every(same) ? 0 : 1);' 2>/dev/null
}

# setup_programs PROGRAM...: installs those that are missing from the system's packages (see setup_confirm),
# or says how to get them and returns 1.
setup_programs() {
  local name missing='' packages=''
  for name in "$@"; do
    command -v "$name" >/dev/null || missing="$missing $name"
  done
  [ -n "$missing" ] || return 0
  if command -v apt-get >/dev/null; then
    packages="$(setup_list_packages apt "$missing")"
    if [ "$(id -u)" -eq 0 ] && setup_confirm "apt-get install$packages"; then
      setup_quietly setup_apt_install "$packages" || setup_say "apt-get could not install$packages"
    fi
  elif command -v brew >/dev/null; then
    packages="$(setup_list_packages brew "$missing")"
    # shellcheck disable=SC2086  # a list of words
    setup_change_system brew install --quiet $packages || true
  fi
  setup_report_missing "$missing" "$packages"
}

setup_report_missing() {
  local name absent=''
  for name in $1; do
    command -v "$name" >/dev/null || absent="$absent $name"
  done
  [ -n "$absent" ] || return 0
  if command -v apt-get >/dev/null; then
    setup_say "missing:$absent; to get them: sudo apt-get install$2"
  else
    setup_say "missing:$absent; install them with your system's package manager"
  fi
  return 1
}

# setup_list_packages apt|brew "PROGRAM...": prints their packages without duplicates, each after a space.
setup_list_packages() {
  local name package all=''
  for name in $2; do
    case "$1/$name" in
      apt/busybox) package=busybox-static ;;
      brew/npm) package=node ;;
      */promtool) package=prometheus ;;
      *) package="$name" ;;
    esac
    case "$all " in *" $package "*) ;; *) all="$all $package" ;; esac
  done
  printf '%s\n' "$all"
}

# Runs in a subshell, to limit the trap. The packages must not start their services: ports
# would be taken, and a test machine needs none of them.
setup_apt_install() (
  policy=/usr/sbin/policy-rc.d
  if [ ! -e "$policy" ]; then
    trap 'rm -f "$policy"' EXIT
    printf '#!/bin/sh\nexit 101\n' >"$policy"
    chmod 755 "$policy"
  fi
  export DEBIAN_FRONTEND=noninteractive
  apt_get() { apt-get -q -o DPkg::Lock::Timeout=300 "$@" </dev/null; }
  # shellcheck disable=SC2086  # a list of words
  apt_get install -y --no-install-recommends $1 2>/dev/null || {
    apt_get update
    apt_get install -y --no-install-recommends $1
  }
)
