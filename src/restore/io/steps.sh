# shellcheck shell=dash disable=SC3040  # busybox has pipefail
# The steps that a restore runs in a pod, with busybox and in the work directory. They only copy files, rename files,
# and run etcd's programs. The arguments are the name of a function and its arguments.
#
# Except for the step `receive`, which reads a file from it, stdin has three lines:
#   1. USER:PASSWORD. It is not an argument, because the API server's audit log records arguments.
#   2. The flags with which etcdctl connects to etcd.
#   3. An empty line, which the caller sends once it has received all output.
#
# Exit codes: 10 if a step has failed, 11 if the data is damaged, 12 if the volume lacks free space, 13 if the member
# has changed its files during a copy.
set -euo pipefail
umask 077

fail() { echo "$2" >&2; exit "$1"; }
explain() { grep -m 1 -E '^(Error|panic|fatal)|"level":"(panic|fatal)"' "$1" || tail -n 1 "$1"; }
try() { "$@" 2>log || fail 10 "$(explain log)"; }

# blame CODE LOG: classifies the failure of a program that was reading the data. The data counts as damaged only if
# neither the exit code nor the log points to another cause.
blame() {
  [ "$1" -ne 137 ] || exit 137
  ! grep -qi -e 'no space left' -e 'quota exceeded' "$2" || fail 12 'no space is left'
  if [ "$1" -gt 125 ] || grep -qiE 'allocate memory|out of memory|already in use|unknown (flag|command)|not defined|too many open|temporarily unavailable' "$2"; then
    fail 10 "$(explain "$2")"
  fi
  fail 11 "$(explain "$2")"
}
on_data() { "$@" 2>log || blame $? log; }
on_files() {
  "$@" 2>log || { grep -iE 'denied|input/output|i/o error|no space|quota exceeded' log >cause || fail 10 "$(explain log)"; blame 1 cause; }
}

# etcd 3.4 starts on ARM only if ETCD_UNSUPPORTED_ARCH names the architecture.
arch="$(uname -m | sed s/aarch64/arm64/)"
# etcd's programs must not inherit the member's environment variables.
clean() { env -i PATH="$PATH" ETCD_UNSUPPORTED_ARCH="$arch" "$@"; }
utl() { clean "$(command -v etcdutl || echo etcdctl)" "$@"; }
# shellcheck disable=SC2086  # a list of flags
ctl() { clean ETCDCTL_USER="$login" etcdctl $client --dial-timeout=10s --command-timeout=5m "$@"; }
field() { sed -n "s/^\"$1\" : //p"; }

# --- the container ---

variables() { cat /proc/self/environ; }
show() { [ ! -f "$1" ] || [ ! -r "$1" ] || head -c 262144 "$1"; }
programs() {
  for name in etcd etcdctl etcdutl; do echo "\"$name\" : $(command -v "$name")"; done
  clean etcdctl version 2>/dev/null || true
}

# --- files ---

list() { for part; do for path in "$part" "$part".*; do [ ! -e "$path" ] || echo "$path"; done; done; }
remove() { try rm -rf "$@"; }
remove_if_empty() { rmdir "$@" 2>/dev/null || true; }

# search ROOT...: prints etcd's files and the paths that may have a restore's ID, except in our work directories and in
# a file server's snapshots. find exits with 1 if it can't read a directory, such as lost+found.
search() {
  find "$@" \( -name 'busybox-restore-*' -o -name 'busybox-look-*' -o -name .snapshot -o -name .zfs \) -prune -o \
    \( -path '*/snap/db' -o -name '*-*.wal' -o -name '*.*-[0-9]*' \) -print0 2>/dev/null || [ $? -eq 1 ]
}

# move [FROM TO]...: if FROM is an empty string, TO is created as an empty directory.
move() {
  while [ $# -gt 0 ]; do
    [ ! -e "$2" ] || fail 10 "$2 exists"
    try mkdir -p "$(dirname "$2")"
    if [ -n "$1" ]; then try mv "$1" "$2"; else try mkdir "$2"; fi
    shift 2
  done
}

# free_kib PATH: the path need not exist yet.
free_kib() { path="$1"; until [ -e "$path" ]; do path="$(dirname "$path")"; done; df -Pk "$path" | awk 'END { print $4 }'; }
used_kib() { { du -ckL "$@" 2>/dev/null || true; } | awk 'END { print $1 + 0 }'; }
discard() { remove db staged archive received; }

# need_room KIB PATH: fails unless PATH has KIB free, plus a reserve for the 125 MiB that etcd allocates for its WAL. A
# full volume would harm a running member.
need_room() {
  [ "$(free_kib "$2")" -gt $(($1 + 140000)) ] || fail 12 "its volume needs $((($1 + 140000) / 1024)) MiB of free space"
}

# room DATA WAL [LEFTOVER]...: prints the free KiB for the data, the WAL and the work directory. The restore's own
# temporary files count as free space.
room() {
  data="$1" wal="$2"
  shift 2
  ours="$(used_kib db staged archive received "$@")"
  for path in "$data" "$wal" .; do echo $(($(free_kib "$path") + ours)); done
}

size() { if [ -e "$1" ]; then stat -c %s "$1"; else echo 0; fi; }

# measure DIRECTORY...: prints the size in KiB of each directory that exists.
measure() {
  for path; do
    if error="$(ls "$path/" 2>&1)"; then
      { du -sk "$path" 2>/dev/null || true; } | cut -f 1
    else
      case "$error" in *'No such file'*) ;; *) fail 11 "$(echo "${error##*: }" | tr '[:upper:]' '[:lower:]')" ;; esac
    fi
  done
}

copy() {
  size="$(measure "$1")"
  remove "$2"
  need_room "$size" "$2"
  on_files cp -a "$1" "$2"
}

# segments WAL: prints the used bytes and the path of each of the last two WAL segments.
segments() {
  measure "$1" >/dev/null
  for path in "$1"/*.wal; do [ ! -e "$path" ] || echo "$path"; done | tail -n 2 | while IFS= read -r path; do
    find_padding "$path"
    echo "$end $path"
  done
}

# find_padding FILE: etcd pads a segment with zeros. Sets `end` to the start of that padding, rounded up to 16 KiB.
find_padding() {
  end="$(size "$1")"
  for block in 4194304 262144 16384; do
    while [ "$end" -gt 0 ]; do
      number=$(((end - 1) / block))
      others="$(on_files dd if="$1" bs="$block" skip="$number" count=1 | tr -d '\000' | wc -c)"
      [ "$others" -eq 0 ] || break
      end=$((number * block))
    done
  done
}

# slices FILE [FIRST COUNT]...: prints each range of the file. FIRST and COUNT are in blocks of 4 KiB.
slices() {
  file="$1"
  shift
  while [ $# -gt 0 ]; do on_files dd if="$file" bs=4096 skip="$1" count="$2"; shift 2; done
}

# --- streams ---

# seal COMMAND...: appends the SHA-256 of the output, as etcd does to a snapshot.
seal() { { "$@" | tee /dev/fd/3 | sha256sum | cut -c 1-64 | xxd -r -p; } 3>&1 | cat; }

# Checks the free space before the upload begins, because kubectl exec hangs if the step stops reading its input.
make_room() { discard; need_room "$1" .; need_room "$1" "$2"; }

# receive PATH SHA256: saves stdin, and renames the file to PATH only if its checksum matches.
receive() {
  sum="$(on_files tee received | sha256sum)"
  [ "${sum%% *}" != "$2" ] || adopt_as received "$1"
  echo "$sum"
}
adopt_as() { try mkdir -p "${2%/*}"; on_files mv "$1" "$2"; }

# etcdctl can save a snapshot only to a file, so that file is a link to a pipe. Syncing the pipe fails with "invalid
# argument". That error is harmless, because all data has been written by then.
snapshot() {
  ln -sf /dev/fd/3 snapshot.part
  ctl snapshot save snapshot --command-timeout=24h 3>&1 >log 2>&1 | cat ||
    grep -q 'invalid argument' log || fail 10 "$(explain log)"
}
# Also writes the snapshot to `db`. Write errors are ignored, because the caller verifies the checksum of that copy.
snapshot_and_copy() { discard; snapshot | { tee db 2>/dev/null || true; }; }

# link_files SNAP WAL: fills the directory `links` with symlinks to the member's files, except preallocated WAL files.
link_files() {
  rm -rf links
  mkdir -p links/snap links/wal
  for path in "$1"/*; do [ ! -e "$path" ] || ln -s "$path" links/snap; done
  for path in "$2"/*.wal; do [ ! -e "$path" ] || ln -s "$path" links/wal; done
}

# unchanged COMMAND...: fails if the database changes while the command runs. Comparing the first two pages is enough,
# because every commit writes to one of them.
unchanged() {
  before="$(head -c 131072 links/snap/db 2>&1 | sha256sum || true)"
  on_files "$@"
  [ "$(head -c 131072 links/snap/db 2>&1 | sha256sum)" = "$before" ] || fail 13 'its database has changed during the copy'
}

# archive SNAP WAL [SEGMENT BYTES]: prints a tar file of the member's files, with SEGMENT cut to BYTES if possible.
archive() {
  link_files "$1" "$2"
  if [ $# -gt 2 ] && head -c "$4" "$3" >segment 2>log; then mv segment "links/wal/${3##*/}"; fi
  unchanged tar -ch -C links snap wal
}

# size_of_copy SNAP WAL: prints the size of the member's files in KiB, without the padding of the last segment.
size_of_copy() {
  link_files "$1" "$2"
  last="$(segments "$2" | tail -n 1)"
  if [ -n "$last" ]; then rm "links/wal/${last##*/}"; else last=0; fi
  echo $(($(used_kib links) + ${last%% *} / 1024))
}

# copy_files DIRECTORY SNAP WAL [SEGMENT BYTES]: copies the member's files, with SEGMENT cut to BYTES.
copy_files() {
  folder="$1"
  shift
  remove "$folder"
  kib="$(size_of_copy "$1" "$2")"
  need_room "$kib" .
  link_files "$1" "$2"
  [ $# -eq 2 ] || rm "links/wal/${3##*/}"
  mkdir -p "$folder"
  unchanged cp -RL links/snap links/wal "$folder"
  [ $# -eq 2 ] || on_files head -c "$4" "$3" >"$folder/wal/${3##*/}"
}

# stage SNAP WAL [SEGMENT BYTES]: copies the member's files for a replay.
stage() { discard; copy_files staged/member "$@"; }

extract() { rm -rf staged; mkdir -p staged/member/snap staged/member/wal; try tar -xf archive -C staged/member; }
# place SNAP WAL COMMAND...: runs a command that creates staged/member, and moves the result to SNAP and WAL.
place() { snap="$1" wal="$2"; shift 2; "$@"; move staged/member/snap "$snap" staged/member/wal "$wal"; }

# --- the member ---

# ask TIMEOUT: prints the member's status and its number of keys, or etcd's error messages.
ask() {
  ctl endpoint status --dial-timeout="$1" --command-timeout="$1" -w fields 2>&1 || return 0
  count --consistency=s --command-timeout=30s 2>&1 || true
}
count() { ctl get '' --from-key --limit=1 --keys-only -w fields "$@" | grep '^"Count"'; }

# etcd confirms a read with its quorum before it checks the user, so even an authentication error shows a quorum.
read_with_quorum() { count --command-timeout=5s 2>&1 || true; }
# Logs in with a wrong password. etcd's error message shows whether root has a password at all.
log_in_as_root() { login=root:unknown; ctl user list --command-timeout=5s 2>&1 || true; }

# members PEER_URL: prints the member list. The peer port is tried first, because it needs no quorum, which etcdctl does
# from etcd 3.5 on. etcdctl is the fallback, because the peer port may require TLS.
members() {
  timeout 5 env -i PATH="$PATH" wget -q -O - "$1/members" 2>/dev/null ||
    ctl member list --dial-timeout=5s --command-timeout=5s -w json 2>/dev/null || true
}

# probe URL HOST PORT: prints the cluster ID of the member at that peer URL. With TLS the ID can't be read, so it prints
# "connected" if the port is open.
probe() {
  case "$1" in
    http:*) timeout 5 env -i PATH="$PATH" wget -S -O /dev/null "$1/members" 2>&1 | grep -i x-etcd-cluster-id || true ;;
    *) if timeout 8 nc -w 5 "$2" "$3" -e true 2>/dev/null; then echo connected; fi ;;
  esac
}

write() {
  try ctl alarm disarm --command-timeout=5s
  try ctl put "$1" '' --command-timeout=10s
  try ctl del "$1" --command-timeout=10s
}

# fingerprint REVISION PAGE_SIZE: prints the number of keys and their hash. The first read is linearizable, so it also
# checks that the member has a leader.
fingerprint() {
  try count --rev="$1" --command-timeout=30s
  if [ "$2" -eq 0 ]; then
    try ctl endpoint hashkv --rev="$1" -w fields | grep '^"Hash" '
  else
    read_pages "$@" | sha256sum | sed -E 's/^(.{16}).*/"Hash" : \1/'
  fi
}

# Uses `etcdctl txn`, because only that command accepts keys with arbitrary bytes. It parses keys in the same quoted
# form in which etcdctl prints them.
read_pages() {
  key='"\x00"'
  while :; do
    printf '\nget --from-key --rev=%s --limit=%s -- %s\n\n\n' "$1" "$2" "$key" | try ctl txn -w fields >page
    [ "$(stat -c %s page)" -lt 16000000 ] || touch oversized
    grep -E '^"(Key|Value|ModRevision)"' page || true
    grep -q '^"More" : true' page || break
    key="$(field Key <page | tail -n 1 | sed 's/"$/\\x00"/')"
  done
}

# --- steps on a copy of the data; never run them in a pod whose etcd is running ---

# unpack FILE [FLAG]...: skips the hash check, because the file was verified when it was transferred.
unpack() { rm -rf staged; on_data utl snapshot restore --data-dir=staged --skip-hash-check "$@" >/dev/null; }
status() { on_data utl snapshot status db -w fields; utl snapshot restore --help 2>&1 | grep -o bump-revision || true; }
scrape() { clean wget -q -O metrics "http://127.0.0.1:$1/metrics" 2>/dev/null; }
metric() { awk -v name="etcd_$1" '$1 == name { value = $2 } END { printf "%.0f", value }' metrics; }

# start PORT INDEX: starts etcd on the staged files, and waits until it has applied its WAL up to INDEX to its database.
# The proxy variables name a port that nothing can listen on, so that this etcd can't reach the real members.
start() {
  rm -f client:0 peer:0
  env -i PATH="$PATH" ETCD_UNSUPPORTED_ARCH="$arch" HTTP_PROXY=127.0.0.1:0 HTTPS_PROXY=127.0.0.1:0 \
    etcd --data-dir=staged --logger=zap --pre-vote --heartbeat-interval=50 --election-timeout=250 --backend-batch-limit=1 \
    --quota-backend-bytes=-1 --listen-metrics-urls="http://127.0.0.1:$1" --listen-peer-urls=unix://peer:0 \
    --listen-client-urls=unix://client:0 --advertise-client-urls=unix://client:0 >etcd.log 2>&1 &
  pid=$! client=--endpoints=unix://client:0
  trap '{ kill -9 "$pid" && wait "$pid"; } 2>/dev/null || true' EXIT
  while sleep 0.2 && kill -0 "$pid" 2>/dev/null; do
    scrape "$1" || continue
    [ "$(metric server_proposals_applied_total)" -ge "$2" ] || continue
    # A scrape is not atomic: its revision may be from before etcd reached INDEX. So scrape once more.
    if scrape "$1"; then return 0; fi
  done
  wait "$pid" || blame $? etcd.log
  blame 0 etcd.log
}

# Starts etcd without data. If that fails too, the cause is this container and not the data.
control() { rm -rf staged; start "$1" 0; }
replay() {
  start "$@"
  echo "\"Revision\" : $(metric debugging_mvcc_current_revision)"
  grep '"added remote peer"' etcd.log || true
}
# append FILE OFFSET HEX
append() { try truncate -s "$2" "$1"; echo "$3" | try xxd -r -p >>"$1"; }
adopt() { [ -f staged/member/snap/db ] || fail 11 'it has no member/snap/db'; try mv staged/member/snap/db db; rm -rf staged archive; }

# Turns `db` into a snapshot, unless it is one already: cuts off what bbolt has preallocated, and appends the checksum.
seal_db() {
  [ $(($(size db) % 512)) -eq 0 ] || return 0
  used="$(status | field Size)"
  try truncate -s "$used" db
  sum="$(try sha256sum db)"
  echo "${sum%% *}" | on_files xxd -r -p >>db
}

# start_trial PORT REVISION [FLAG]...: restores `db`, starts etcd on it, and prints the revision at which to read it.
# That is REVISION (the revision of the last key), or the compacted revision if that is higher.
start_trial() {
  port="$1" revision="$2"
  shift 2
  rm -rf staged
  need_room "$(used_kib db)" .
  unpack db "$@"
  start "$port" 1
  [ "$(metric debugging_mvcc_compact_revision)" -le "$revision" ] || revision="$(metric debugging_mvcc_compact_revision)"
  echo "\"Revision\" : $revision"
}

examine() { start_trial "$@"; { ctl alarm disarm && count --rev="$revision"; } 2>/dev/null || true; }

# The test restore of a database that requires authentication, when we have no credentials.
trial_without_login() { start_trial "$@"; log_in_as_root; }

# The test restore. etcd's own hash (hashkv) depends on the compacted revision, which only a revision bump makes the
# same everywhere. Without a bump, the keys are read in pages of about 2 MB and hashed here.
trial() {
  start_trial "$@"
  try ctl alarm disarm >/dev/null
  keys="$(try count --rev="$revision" | field Count)" size=0
  if [ $# -eq 2 ] || [ "$keys" -eq 0 ] || ! ctl endpoint hashkv --rev="$revision" >/dev/null 2>&1; then
    size=$((keys * 2000000 / $(stat -c %s db) + 1))
  fi
  while :; do
    rm -f oversized
    fingerprint "$revision" "$size" >result
    if [ -e oversized ] && [ "$size" -gt 1 ]; then size=$((size / 4 + 1)); else break; fi
  done
  echo "\"PageSize\" : $size"
  cat result
}

touch -c used
if [ "$1" = receive ]; then "$@"; exit; fi
IFS= read -r login
read -r client
# The step runs outside of `if` and `||`, because the shell would ignore `set -e` there.
set +e
(set -e; "$@") </dev/null
code=$?
# Print an end marker, and wait until the caller confirms it. When a process exits, kubectl exec can lose output that is
# still in transit, and also the exit code of a failed step.
printf '\nend\n'
# shellcheck disable=SC3045  # busybox has it
read -r -t 900 _
exit "$code"
