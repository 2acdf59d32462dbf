# shellcheck shell=bash
# Finds etcd and etcdctl, or fetches them into a cache: it avoids installing packages,
# because those of etcd start a server. Sourced after setup.sh.

# shellcheck source=scripts/lib/programs.sh
. "${root:?}/scripts/lib/programs.sh"

etcd_release=3.6.16
etcd_release_url="${ETCD_DOWNLOAD:-https://github.com/etcd-io/etcd/releases/download}"
etcd_keyring=/usr/share/keyrings/debian-archive-keyring.gpg

# setup_etcd: puts etcd and etcdctl 3.4 or newer in the PATH. Tries in this order: the PATH, the cache,
# the archive of Debian or Ubuntu (unpacked, not installed), the official release, and with consent dnf and brew.
setup_etcd() {
  local dir way why=''
  etcd_is_in_path && return
  for dir in "$programs"/etcd-*; do
    etcd_use "$dir" && return
  done
  for way in debian release; do
    why="$("etcd_from_$way")" && etcd_use "$programs/etcd-$way" && return
  done
  for way in dnf brew; do
    "etcd_from_$way" && etcd_is_in_path && return
  done
  setup_say "no etcd 3.4 or newer: not in the PATH, nor from a package manager, and $why"
  return 1
}

etcd_is_in_path() { etcd_is_supported etcd && command -v etcdctl >/dev/null; }

# Ubuntu 22.04 has 3.3.
etcd_is_supported() { case "$(etcd_version "$1")" in '' | [0-2].* | 3.[0-3].*) return 1 ;; esac; }

# etcd_version ETCD: prints its version, such as 3.4.23, or nothing if it does not run.
etcd_version() { "$1" --version 2>/dev/null | sed -n 's/^etcd Version: \([0-9][0-9.]*\).*/\1/p'; }

etcd_use() {
  programs_run "$1" etcd etcdctl >/dev/null && etcd_is_supported "$1/etcd" && export PATH="$1:$PATH"
}

etcd_from_debian() {
  command -v apt-get >/dev/null && command -v dpkg-deb >/dev/null || return 1
  setup_say "fetching etcd from the system's package archive"
  programs_keep etcd-debian 'etcd etcdctl' etcd_unpack_debian
}

etcd_unpack_debian() {
  # Fresh containers have no package lists.
  etcd_apt_download || { setup_change_system_as_root apt-get -qq update && etcd_apt_download; } || return 1
  etcd_unpack_packages
}

# As root, apt-get would download as the user _apt, who can't write here, and print a long warning.
etcd_apt_download() {
  apt-get -qq -o APT::Sandbox::User=root download etcd-server etcd-client >/dev/null 2>&1 </dev/null
}

# Unpacks only /usr/bin, because the init script and the settings file are also named etcd.
etcd_unpack_packages() {
  local package
  for package in ./*.deb; do
    dpkg-deb --fsys-tarfile "$package" | tar -x ./usr/bin && rm "$package" || return 1
  done
}

# etcd_from_suite NAME SUITE: unpacks the packages of another release of Debian into the cache under that name.
etcd_from_suite() {
  command -v apt-get >/dev/null && command -v dpkg-deb >/dev/null && [ -e "$etcd_keyring" ] || return 1
  setup_say "fetching etcd from the packages of Debian $2"
  programs_keep "$1" 'etcd etcdctl' etcd_unpack_suite "$2" >/dev/null
}

# Keeps apt's sources and lists in the current directory, so that the machine's own stay as they are.
etcd_unpack_suite() {
  local suite="$1" mirror options=(
    -o "Dir::Etc::SourceList=$PWD/apt/sources.list" -o Dir::Etc::SourceParts=-
    -o "Dir::State::Lists=$PWD/apt/lists" -o "Dir::Cache=$PWD/apt/cache"
    -o Acquire::Languages=none -o APT::Sandbox::User=root
  )
  mkdir -p apt/lists/partial apt/cache/archives/partial
  for mirror in $(etcd_debian_mirrors); do
    printf 'deb [signed-by=%s] %s %s main\n' "$etcd_keyring" "$mirror" "$suite"
  done >apt/sources.list
  setup_quietly apt-get -qq "${options[@]}" update &&
    setup_quietly apt-get -qq "${options[@]}" download "etcd-server/$suite" "etcd-client/$suite" &&
    rm -r apt &&
    etcd_unpack_packages
}

# Prints Debian's mirrors among this machine's apt sources.
etcd_debian_mirrors() {
  # shellcheck disable=SC2016  # apt-get fills these in
  apt-get indextargets --format '$(REPO_URI) $(COMPONENT)' 'Created-By: Packages' |
    awk '$2 == "main" && $1 !~ /security/ && !seen[$1]++ { print $1 }'
}

etcd_from_dnf() { command -v dnf >/dev/null && setup_change_system_as_root dnf install -y -q etcd; }

etcd_from_brew() {
  command -v brew >/dev/null && HOMEBREW_NO_AUTO_UPDATE=1 setup_change_system brew install --quiet etcd
}

# etcd_from_release [NAME]: downloads the official release into the cache as NAME, or prints why it failed.
etcd_from_release() {
  local archive="etcd-v$etcd_release-$programs_system-$programs_arch.tar.gz"
  [ "$programs_system" != darwin ] || archive="${archive%.tar.gz}.zip"
  setup_say "downloading etcd $etcd_release"
  programs_keep "${1:-etcd-release}" 'etcd etcdctl' \
    programs_from_release "$etcd_release_url/v$etcd_release" "$archive" SHA256SUMS
}
