# shellcheck shell=dash
# The steps of scripts/restore.sh that run in a pod: in an ephemeral container with etcd's image, user and variables,
# under busybox. Called with a function and its arguments; stdin has the login, USER:PASSWORD, or an empty line.
#
#   RESTORE_WORK      a folder that goes with this container
#   RESTORE_COMMAND   the command of etcd's container
#   RESTORE_FLAGS     flags from the user, which come first
#   RESTORE_MOUNTS    a line for each mount of etcd's container, longest first: its path there|its path here|pvc or other
set -eu

fail() { echo "$*" >&2; exit 1; }
# Runs one of etcd's programs without the member's variables.
clean() { env -i PATH="$PATH" ETCD_UNSUPPORTED_ARCH="${ETCD_UNSUPPORTED_ARCH:-}" "$@"; }
utl() { clean "$(command -v etcdutl || echo etcdctl)" "$@"; }
field() { sed -n "s/^\"$1\" : //p"; }
# try COMMAND...: if the command fails, fails with the line of its output that says why.
try() { "$@" >log 2>&1 || fail "$(grep -m 1 -E '^(Error|panic|fatal)' log || tail -n 1 log)"; }

# --- etcd's settings ---

# locate PATH [pvc]: prints where a mounted path of etcd's container is here.
locate() {
  echo "$RESTORE_MOUNTS" | awk -F '|' -v path="${1%/}" -v kind="${2:-}" '
    index(path "/", $1 "/") == 1 { if (kind == "" || kind == $3) print $2 substr(path, length($1) + 1); exit }'
}

# flag NAME: prints the different values that stdin gives the flag, with the container's variables filled in.
flag() {
  sed -E 's/(^|[[:space:]])#.*//' | tr -d "\"'\\\\" | tr -s '[:space:];' '\n' | awk -v name="$1" '
    last ~ "^--?" name "$" || sub("^--?" name "=", "") {
      gsub(/\$\(hostname\)/, "${HOSTNAME}")
      for (done = ""; match($0, /\$([{][A-Za-z0-9_]+[}]|[A-Za-z0-9_]+)/); $0 = substr($0, RSTART + RLENGTH)) {
        variable = substr($0, RSTART, RLENGTH)
        gsub(/[${}]/, "", variable)
        done = done substr($0, 1, RSTART - 1) (variable in ENVIRON ? ENVIRON[variable] : "$" variable)
      }
      print done $0
    }
    { last = $0 }' | sort -u
}

# Prints etcd's command, and the mounted scripts that it names.
print_command() {
  echo "$RESTORE_COMMAND"
  echo "$RESTORE_COMMAND" | tr -s ' ' '\n' | grep '^/.*\.sh$' | while read -r script; do
    cat "$(locate "$script")" 2>/dev/null || true
  done
}

flag_or_variable() { print_command | flag "$1" | grep . || env | sed -n "s/^ETCD_$(echo "$1" | tr a-z- A-Z_)=//p"; }

# setting NAME [needed]: prints that setting of etcd. With a config file, etcd ignores flags and variables.
setting() {
  local value config
  value="$(echo "$RESTORE_FLAGS" | flag "$1")" config="$(flag_or_variable config-file)"
  if [ -z "$value$config" ]; then
    value="$(flag_or_variable "$1")"
  elif [ -z "$value" ]; then
    value="$(awk '/^[a-z]/ { prefix = /^peer-transport-security/ ? "peer-" : "" }
      sub(/:$/, "", $1) { print "--" prefix $1 "=" $2 }' "$(locate "$config")" </dev/null 2>/dev/null | flag "$1")"
  fi
  case "${value:-${2:+\$}}" in
    *[\$\`[:space:]]*) fail "its pod does not show etcd's --$1. Add it at the end of the command: -- --$1=VALUE" ;;
  esac
  echo "$value"
}

# Writes what the other steps need to know into $RESTORE_WORK, and prints the peer URLs and the latest restore.
configure() {
  local directory data wal peers url ca peer_ca prefix='' part file
  command -v etcd >/dev/null || fail 'its image has no etcd in the PATH'
  command -v etcdctl >/dev/null || fail 'its image has no etcdctl in the PATH'
  directory="$(setting data-dir needed)"
  data="$(locate "$directory" pvc)"
  [ -n "$data" ] || fail "its data directory $directory is on no PVC of its own"
  wal="$(setting wal-dir)"
  [ -z "$wal" ] || fail 'it has a separate --wal-dir, which this script does not move'
  peers="$(setting initial-advertise-peer-urls needed)"
  # No proxy is asked about these, so a copy could reach the real members.
  case "$peers" in *//localhost:* | *//127.* | *//\[::1\]*) fail "its peer URL $peers is a loopback address" ;; esac
  url="$(setting listen-client-urls needed)"
  url="$(echo "${url%%,*}" | sed 's,//0\.0\.0\.0:,//127.0.0.1:,; s,//\[::\]:,//localhost:,')"
  echo "--endpoints=$url" >client
  if [ "${url%%:*}" = https ]; then
    # The member is in this pod, and its certificate may lack this address.
    echo --insecure-transport=false --insecure-skip-tls-verify >>client
    ca="$(setting trusted-ca-file)"
    peer_ca="$(setting peer-trusted-ca-file)"
    # A peer's certificate is always valid for a client, a server's usually.
    if cmp -s "$(locate "$ca")" "$(locate "$peer_ca")"; then prefix=peer-; fi
    for part in ${ca:+cert key}; do
      file="$(setting "$prefix$part-file" needed)"
      [ -r "$(locate "$file")" ] || fail "$file is on none of its volumes"
      echo "--$part=$(locate "$file")" >>client
    done
  fi
  # A mount point can't be renamed, but the folder `member` in it can.
  if echo "$RESTORE_MOUNTS" | grep -qF "|$data|"; then live="$data/member"; else live="$data"; fi
  printf '%s\n' "$live" "$data/member" >paths
  mkdir -p "${live%/*}"
  [ -w "${live%/*}" ] || fail "etcd's user may not write beside $directory"
  echo "peers=$peers"
  for file in "$live".before-*; do [ ! -e "$file" ] || echo "restore=${file##*.before-}"; done
}

# --- talking to etcd ---

ctl() { clean ETCDCTL_USER="$login" etcdctl --dial-timeout=5s --command-timeout=60s "$@"; }
# shellcheck disable=SC2046  # a list of flags
ask_member() { ctl $(cat "$RESTORE_WORK/client") "$@"; }
ask_copy() { ctl --dial-timeout=60s --endpoints=unix://client:0 "$@"; }
metric() { awk -v name="etcd_$1" '$1 == name { printf "%.0f", $2 }' metrics; }
logged() { sed -n "s/.*$1\([0-9a-f]*\).*/\1/p" etcd.log | head -n 1; }
metrics_url="${RESTORE_METRICS_URL:-http://127.0.0.1:23791}" peer_url="${RESTORE_PEER_URL:-http://127.0.0.1:23792}"

# start_copy FOLDER: starts an etcd on it, which writes each entry of its WAL to its db at once. A proxy that nobody can
# listen on keeps it from the real members.
start_copy() {
  rm -f client:0
  env -i PATH="$PATH" ETCD_UNSUPPORTED_ARCH="${ETCD_UNSUPPORTED_ARCH:-}" HTTP_PROXY=127.0.0.1:0 HTTPS_PROXY=127.0.0.1:0 \
    etcd --data-dir="$1" --logger=zap --pre-vote --heartbeat-interval=50 --election-timeout=250 --backend-batch-limit=1 \
    --quota-backend-bytes=-1 --listen-metrics-urls="$metrics_url" --listen-peer-urls="$peer_url" \
    --listen-client-urls=unix://client:0 --advertise-client-urls=unix://client:0 >etcd.log 2>&1 &
  copy=$!
  trap stop_copy EXIT
  await_applied commit
}

# await_applied commit|lastindex: waits until the copy has applied its WAL up to that index.
await_applied() {
  local _
  for _ in $(seq 2000); do
    sleep 0.3
    kill -0 "$copy" 2>/dev/null || return 1
    clean wget -q -O metrics "$metrics_url/metrics" 2>/dev/null || continue
    if [ "$(metric server_proposals_applied_total)" -ge "$(logged "newRaft.* $1: ")" ]; then return; fi
  done
  return 1
}

# Prints each number as a varint of protobuf.
varints() {
  local number rest
  for number; do
    while [ "$number" != 0 ]; do
      rest=$((number >> 7 & (1 << 57) - 1))
      printf %b "\\0$(printf %o $((number & 127 | (rest > 0) << 7)))"
      number="$rest"
    done
  done
}

# etcd acknowledges a write before its WAL says that it is committed. So the copy is sent a leader's heartbeat that
# commits all entries, as they would be if this member won an election. Its fields: to, from, term, commit, type.
commit_all() {
  local term last
  term="$(logged 'newRaft.* term: ')" last="$(logged 'newRaft.* lastindex: ')"
  clean wget -q -O /dev/null --header "X-Etcd-Cluster-ID: $(logged '"cluster-id":"')" --header 'X-Server-Version: 3.4.0' \
    --post-data "$(varints 16 "0x$(logged 'newRaft ')" 24 1 32 $((term + 1)) 64 "$last" 8 8)" "$peer_url/raft" &&
    await_applied lastindex
}

stop_copy() { trap - EXIT; { kill -9 "$copy" && wait "$copy"; } 2>/dev/null || true; }

# --- the steps ---

# need_room KIB: a full volume would harm a member that still runs. An etcd takes 125 MiB for its WAL.
need_room() {
  [ "$(df -Pk . | awk 'END { print $4 }')" -gt $(($1 + 140000)) ] ||
    fail "its volume needs $((($1 + 140000) / 1024)) MiB of free space"
}
size() { du -sk "$1" | cut -f 1; }
# A snapshot is a database followed by its SHA-256.
seal() { local sum; sum="$(sha256sum "$1" | cut -c 1-64)"; echo "$sum" | xxd -r -p >>"$1"; }

# Writes the member's data to own.db, and prints what it holds. The member's files are only read.
inspect() {
  if ! ls "$member/" >log 2>&1; then grep -q 'No such file' log || fail 'permission denied'; fi
  if ! grep -qxE 'snap|wal' log; then echo revision=0; return; fi
  try head -c 1 "$member/snap/db"
  need_room $(($(size "$member") + $(size "$member/snap/db")))
  if ask_member endpoint status --command-timeout=3s -w fields >answer 2>/dev/null &&
    ask_member snapshot save --command-timeout=30m own.db >log 2>&1; then
    printf 'cluster=%x\nmember=%s\n' "$(field ClusterID <answer)" "$(field MemberID <answer)"
    echo "leader=$(field Leader <answer)"
  else
    # The db of a member that was killed lacks its latest writes, which are in the WAL.
    mkdir -p copy/member/snap copy/member/wal
    try cp "$member"/snap/* copy/member/snap
    cmp -s "$member/snap/db" copy/member/snap/db || fail 'it takes writes, but gives no snapshot. Does it need a login?'
    if cp "$member"/wal/*.wal copy/member/wal 2>log && start_copy copy &&
      echo "committed=$(metric debugging_mvcc_current_revision)" && commit_all; then
      stop_copy
      printf 'cluster=%s\nmember=%u\n' "$(logged '"cluster-id":"')" "0x$(logged 'newRaft ')"
      mv copy/member/snap/db own.db
    else
      [ -z "${copy:-}" ] || stop_copy
      echo "flaw=its WAL can't be replayed, so its latest writes may be missing"
      cp "$member/snap/db" own.db
    fi
    rm -r copy
    seal own.db
  fi
  examine own.db
}

# examine FILE: restores the snapshot on trial, and prints its revision, its alarms and the number of its keys.
examine() {
  need_room "$(size "$1")"
  [ $(($(stat -c %s "$1") % 512)) -eq 32 ] || seal "$1"
  rm -rf trial
  try utl snapshot status "$1"
  try utl snapshot restore "$1" --data-dir=trial
  start_copy trial || fail "etcd does not start on it: $(tail -n 1 etcd.log)"
  echo "revision=$(metric debugging_mvcc_current_revision)"
  if ask_copy alarm disarm >alarms 2>log && ask_copy get '' --from-key --limit=1 --keys-only -w fields >keys 2>log; then
    echo "keys=$(field Count <keys)"
  else
    echo "locked=$(tail -n 1 log)"
  fi
  sed -n 's/^memberID:\([0-9]*\) *alarm:CORRUPT.*/corrupt=\1/p; s/^alarm:CORRUPT.*/corrupt=0/p' alarms
  stop_copy
  rm -r trial
}

# check_restart HOOK: fails if stopping or starting the member would destroy data.
check_restart() {
  local word
  ! is_on "${ETCD_DISASTER_RECOVERY:-}" ||
    fail 'with ETCD_DISASTER_RECOVERY its image replaces the data when it starts. Set that to no, and replace the pods'
  ! is_on "${ETCD_DISABLE_PRESTOP:-}" || return 0
  echo "$1" >hook
  for word in $1; do
    case "$word" in /*.sh) cat "$(locate "$word" | grep . || echo "$word")" >>hook 2>/dev/null || true ;; esac
  done
  grep -qE '^[^#]*member +remove' hook || return 0
  if ask_member get key --command-timeout=3s >log 2>&1 || grep -q 'user name' log; then
    fail 'its preStop hook removes the member from etcd. Take the hook out of the template, and wait for the rollout'
  fi
}
is_on() { echo "$1" | grep -qixE 'yes|true|1'; }

# stage ID NAME PEER_URLS CLUSTER BUMP: unpacks source.db beside the member's data.
stage() {
  local bump=''
  rm -rf own.db copy trial "$live.restored"
  need_room "$(size source.db)"
  if utl snapshot restore --help | grep -q bump-revision; then bump=1; echo bumped=yes; fi
  try utl snapshot restore source.db --data-dir=staged --initial-cluster-token="restore-$1" \
    --name="$2" --initial-advertise-peer-urls="$3" --initial-cluster="$4" ${bump:+--bump-revision="$5" --mark-compacted}
  rm source.db
  mv "staged$([ "$live" != "$member" ] || echo /member)" "$live.restored"
}

unstage() { rm -rf "$live.restored"; }

# replace_data NEW ASIDE: gives the member the folder NEW, and keeps what it had as ASIDE.
replace_data() {
  if [ ! -e "$2" ]; then
    mkdir -p "$live"
    mv "$live" "$2"
  elif [ -e "$live" ]; then
    # A new pod has started between the two renames of an earlier run.
    mv "$live" "$live.between-$(date +%s)"
  fi
  mv "$1" "$live"
}

swap() {
  [ ! -e "$live.restored" ] || replace_data "$live.restored" "$live.before-$1"
  [ -e "$live.before-$1" ] || fail 'its volume was replaced during the restore. Run --undo, then restore again'
}

undo() {
  [ ! -e "$live.before-$1" ] || replace_data "$live.before-$1" "$live.undone-$1"
  unstage
}

# write ID: disarms the alarms that came with the source, writes a key and deletes it, and prints the revision.
write() {
  try ask_member --command-timeout=5s alarm disarm
  try ask_member put "etcd-guard-restore-$1" ''
  try ask_member del "etcd-guard-restore-$1" -w fields
  echo "written=$(field Revision <log)"
}

# check REVISION: prints what the member has at that revision.
check() {
  try ask_member get '' --from-key --limit=1 --keys-only --rev="$1" -w fields
  echo "keys=$(field Count <log)"
  try ask_member endpoint hashkv --rev="$1" -w fields
  field Hash <log | sed 's/^/hash=/' | grep . || fail "etcdctl has printed no hash"
}

IFS= read -r login
cd "$RESTORE_WORK"
[ "$1" = configure ] || { read -r live; read -r member; } <paths
"$@"
