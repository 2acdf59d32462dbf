# shellcheck shell=bash
# Fetches programs that the system's packages lack or have in another version: from the official release,
# verified against its published checksums, or else from conda-forge. Sourced after setup.sh.
# shellcheck disable=SC2015,SC2034,SC2086  # steps that all have to succeed; for those who source it; lists of words

programs="${XDG_CACHE_HOME:-${HOME:-/tmp}/.cache}/etcd-guard"
# A download slower than this many bytes per second is aborted.
programs_slowest=1000

# The operating system and architecture, as most releases name them.
programs_system="$(uname -s | tr '[:upper:]' '[:lower:]')"
case "$(uname -m)" in
  x86_64) programs_arch=amd64 ;;
  aarch64) programs_arch=arm64 ;;
  *) programs_arch="$(uname -m)" ;;
esac

# programs_get NAME "PROGRAM..." "PACKAGE..." COMMAND...: fetches the programs into $programs/NAME unless they are
# there. Tries COMMAND, which unpacks an official release, then the conda-forge packages. On failure `why` holds the
# causes.
programs_get() {
  local name="$1" wanted="$2" packages="$3" official
  shift 3
  if programs_run "$programs/$name" $wanted >/dev/null; then return; fi
  setup_say "fetching $name"
  official="$(programs_keep "$name" "$wanted" "$@")" ||
    why="$(programs_keep "$name" "$wanted" programs_from_conda $packages)" ||
    { why="$official, and $why"; return 1; }
}

# programs_run DIRECTORY PROGRAM...: succeeds if all the programs run, and otherwise prints why not.
programs_run() {
  local directory="$1" name
  shift
  [ -d "$directory" ] || { echo 'there is no such directory'; return 1; }
  for name; do
    [ -e "$directory/$name" ] || { echo "it has no $name"; return 1; }
    # --help is the only flag that all of the programs accept.
    "$directory/$name" --help >/dev/null 2>&1 || { echo "its $name does not run here"; return 1; }
  done
}

# programs_keep NAME "PROGRAM..." COMMAND...: runs the command in an empty directory. If the programs are then
# anywhere below it, renames it to $programs/NAME in one step, so concurrent runs are safe. Otherwise prints the
# cause, as COMMAND must. Runs in a subshell, to limit the trap.
programs_keep() (
  local name="$1" names="$2" program
  shift 2
  # `part` is not local, because bash 3.2 drops local variables before it runs the trap.
  mkdir -p "$programs" && part="$(mktemp -d "$programs/part.XXXXXX")" || { echo "$programs can't be written"; exit 1; }
  trap 'rm -rf "$part"' EXIT
  cd "$part" && "$@" || exit 1
  for program in $names; do
    [ -e "$program" ] || ln -s "$(find . -type f -perm -100 -name "$program")" "$program"
  done
  programs_run . $names || exit 1
  chmod 755 .
  # A concurrent run may have installed the same programs already.
  if ! programs_run "$programs/$name" $names >/dev/null; then
    rm -rf "${programs:?}/$name"
    mv "$part" "$programs/$name"
  fi
)

# programs_from_release URL FILE CHECKSUMS: downloads URL/FILE, verifies it against URL/CHECKSUMS and unpacks it.
programs_from_release() {
  programs_fetch "$1/$3" checksums || return 1
  # Some releases have one checksum file per download, with no file name in it.
  programs_from_digest "$1" "$2" "$(awk -v file="$2" 'NR == 1 || $2 == file { digest = $1 } END { print digest }' checksums)"
}

# programs_from_digest URL FILE DIGEST: downloads URL/FILE, verifies it against the SHA-2 digest and unpacks it.
programs_from_digest() {
  local digest="$3" bits
  programs_fetch "$1/$2" "$2" || return 1
  bits=$((${#digest} * 4))
  if command -v "sha${bits}sum" >/dev/null; then
    "sha${bits}sum" "$2"
  else
    shasum -a "$bits" "$2"
  fi >checksum && [ "$(cut -d ' ' -f 1 checksum)" = "$digest" ] ||
    { echo "$1/$2 does not match its published checksum"; return 1; }
  case "$2" in
    *.tar.gz) programs_unpack "$2" gzip tar -xf ;;
    *.tar.xz) programs_unpack "$2" xz tar -xf ;;
    *.zip) programs_unpack "$2" unzip unzip -q ;;
    *) chmod 755 "$2" ;;
  esac
}

# programs_unpack FILE DECOMPRESSOR COMMAND...: unpacks the file with the command and removes it, or prints why not.
programs_unpack() {
  local said
  said="$("${@:3}" "$1" 2>&1)" && rm "$1" && return
  # Checked only after a failure, because some versions of tar decompress by themselves.
  command -v "$2" >/dev/null || said="$2 is not installed"
  echo "$1 can't be unpacked (${said%%$'\n'*})"
  return 1
}

# programs_fetch URL FILE: downloads the URL, and fails within seconds if there is no network.
programs_fetch() {
  local said
  if command -v curl >/dev/null; then
    said="$(curl -fsSL --connect-timeout 4 --speed-limit "$programs_slowest" --speed-time 15 -o "$2" "$1" 2>&1)"
  elif command -v wget >/dev/null; then
    said="$(wget -nv --tries=1 --dns-timeout=4 --connect-timeout=4 --read-timeout=15 -O "$2" "$1" 2>&1)"
  else
    said="$(programs_fetch_with_node "$1" "$2" 2>&1)"
  fi || { echo "$1 can't be downloaded ($said)"; return 1; }
}

programs_fetch_with_node() {
  local PATH="${root:?}/node_modules/.bin:$PATH"
  # The machine's own Node may be too old for TypeScript and for proxies.
  [ -x "$root/node_modules/.bin/node" ] || setup_node || return
  # Trusts the same CAs as curl, because a company's proxy may sign with its own.
  NODE_EXTRA_CA_CERTS="${NODE_EXTRA_CA_CERTS:-${CURL_CA_BUNDLE:-${SSL_CERT_FILE:-}}}" \
    node --use-system-ca "$root/scripts/download.ts" "$1" "$2" "$programs_slowest"
}

programs_from_conda() {
  local conda said
  conda="$(command -v micromamba || command -v mamba || command -v conda)" ||
    { echo 'there is no micromamba to take it from conda-forge'; return 1; }
  # The package cache is in this directory too, so nothing is left elsewhere.
  said="$(CONDA_PKGS_DIRS="$PWD/packages" "$conda" create -y -p "$PWD/conda" --override-channels \
    -c conda-forge "$@" 2>&1)" ||
    { echo "${conda##*/} can't take $* from conda-forge (${said##*$'\n'})"; return 1; }
  rm -rf packages
}
