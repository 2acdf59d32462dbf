#!/usr/bin/env bash
# Restores all members of an etcd from one database: a survivor's, or a snapshot. It shows what each volume holds, and
# asks before it changes anything. It deletes no pod, PVC or data. If it is interrupted, the same command goes on.
#
#   scripts/restore.sh NAMESPACE STATEFULSET                         show what the volumes hold
#   scripts/restore.sh NAMESPACE STATEFULSET --from POD              restore from that member's volume
#   scripts/restore.sh NAMESPACE STATEFULSET --snapshot FILE         restore from a file on this machine
#   scripts/restore.sh NAMESPACE STATEFULSET --undo                  bring back what the latest restore moved aside
#   scripts/restore.sh NAMESPACE STATEFULSET --from POD --save FILE  only save that member's data as a snapshot
#
#   --password-file FILE   the password, if etcd asks for a login
#   --user NAME            a user with the role root (default root)
#   --container NAME       etcd's container, if that is not clear
#   --force                accept a source that is behind another, can't be compared, or may be damaged
#   --yes                  don't ask
#   -- FLAG...             flags of etcd that the pods don't show. Their variables are filled in, as in
#                          '--initial-advertise-peer-urls=http://$HOSTNAME.etcd:2380'
#   --help                 this text
#
#   KUBECTL           which kubectl, with arguments such as --context if need be (default kubectl)
#   BUSYBOX_IMAGE     an image with a statically linked /bin/busybox (default busybox:1.37-musl)
#   RESTORE_TIMEOUT   how many seconds a step waits for the pods (default 420)
#
# It needs kubectl, jq, openssl and Kubernetes 1.23 or newer. What it runs in the pods is in lib/restore-in-pod.sh.
# Exit code: 0 if done, 1 if etcd was not changed, 2 for wrong usage, 3 if a restore or an undo is unfinished.
# shellcheck disable=SC2016  # programs for jq, and for the shell in the pods
set -euo pipefail
umask 077

usage() { sed -n '2,/^# shellcheck/{/^# shellcheck/d;s/^# \{0,1\}//;p;}' "${BASH_SOURCE[0]}"; }
say() { printf '%s\n' "$*"; }
die() { printf 'restore.sh: %s\n' "$*" >&2; exit 1; }
misused() { printf 'restore.sh: %s (see --help)\n' "$*" >&2; exit 2; }

# --- arguments ---

names=() from='' snapshot='' save='' undo='' password_file='' user='' container='' force='' yes='' flags=''
while [ $# -gt 0 ]; do
  case "$1" in
    -h | --help) usage; exit 0 ;;
    --) flags="${*:2}"; break ;;
    --undo=* | --force=* | --yes=*) misused "${1%%=*} takes no value" ;;
    --*=*) set -- "${1%%=*}" "${1#*=}" "${@:2}"; continue ;;
    --undo | --force | --yes) printf -v "${1#--}" 1 ;;
    --from | --snapshot | --save | --password-file | --user | --container)
      case "${2:-}" in '' | --*) misused "$1 needs a value" ;; esac
      printf -v "$(tr - _ <<<"${1#--}")" %s "$2"
      shift
      ;;
    -*) misused "unknown option $1" ;;
    *) names+=("$1") ;;
  esac
  shift
done
[[ ${#names[@]} -eq 2 && -n "${names[0]}" && -n "${names[1]#*/}" ]] || misused 'name a namespace and a StatefulSet'
[[ "${from:+1}${snapshot:+1}$undo" != 11* ]] || misused 'give only one of --from, --snapshot and --undo'
[[ -z "$save" || -n "$from" ]] || misused '--save needs --from'
[[ -z "$user" || -n "$password_file" ]] || misused '--user needs --password-file'
timeout="${RESTORE_TIMEOUT:-420}"
[[ "$timeout" =~ ^[1-9][0-9]*$ ]] || misused 'RESTORE_TIMEOUT has to be a number of seconds'
namespace="${names[0]}" name="${names[1]#*/}" from="${from#pod/}"
read -ra kubectl <<<"${KUBECTL:-kubectl}"
steps="$(dirname "${BASH_SOURCE[0]}")/lib/restore-in-pod.sh"
run="$(date -u +%Y%m%d-%H%M%S)-$RANDOM"
# An unfinished run is an annotation of the StatefulSet: its phase (swap, check or undo), its id and its source.
phase='' id='' source='' login='' work='' staged='' doubts=''

# --- helpers ---

k() { "${kubectl[@]}" -n "$namespace" "$@"; }
sha256() { openssl dgst -sha256 | sed 's/.* //'; }
from_set() { jq -r --arg container "$container" "$1" "$scratch/set"; }
read_pods() { k get pods -l "$selector" -o json >"$scratch/pods"; }
# from_pod POD PROGRAM [OPTION]...: runs jq on the pod as it was last read.
from_pod() {
  jq -r --arg pod "$1" --arg container "$container" --arg run "$run" "${@:3}" \
    'def etcd: .[]? | select(.name == $container); .items[] | select(.metadata.name == $pod) | '"$2" "$scratch/pods"
}

# await WHAT CONDITION: waits until jq's condition holds for all pods.
await() {
  local pod end=$((SECONDS + timeout))
  read_pods
  for pod in "${pods[@]}"; do
    until [ "$(from_pod "$pod" "$2")" = true ]; do
      [ "$SECONDS" -lt "$end" ] || die "$pod: $1. See: ${kubectl[*]} -n $namespace describe pod $pod"
      sleep 1
      read_pods
    done
  done
}

# each FUNCTION [ARGUMENT]...: calls it with each pod and the arguments, side by side.
each() {
  local pod job jobs=() failed=''
  for pod in "${pods[@]}"; do "$1" "$pod" "${@:2}" & jobs+=($!); done
  for job in "${jobs[@]}"; do wait "$job" || failed=1; done
  [ -z "$failed" ]
}

# in_pod POD COMMAND [ARGUMENT]...: runs a shell command in the work folder of this run.
in_pod() {
  k exec -i "$1" -c "restore-$run" -- "$work.bin" sh -c \
    'export PATH="$RESTORE_WORK/bin:$PATH"; cd "$RESTORE_WORK" && '"$2" sh "${@:3}"
}

# attempt POD STEP [ARGUMENT]...: runs a step of restore-in-pod.sh, and keeps the lines NAME=VALUE that it prints as
# facts. The login goes by stdin, since the API server's audit log records arguments.
attempt() { in_pod "$1" 'sh steps "$@"' "${@:2}" <<<"$login" >>"$scratch/${subject:-$1}.facts" 2>"$scratch/$1.error"; }
error() { grep -v '^command terminated' "$scratch/$1.error" | tail -n 1 | cut -c 1-300; }
step() { attempt "$@" || die "$1: $(error "$1")"; }
# Revisions go into arithmetic, where bash would evaluate anything but digits.
read_facts() { sed -En "/^(revision|committed)=.*[^0-9]/d; s/^$1=//p" "${@:2}"; }
fact() { read_facts "$2" "$scratch/$1.facts" | tail -n 1; }
all_facts() { read_facts "$1" "$scratch"/*.facts | sort -u; }
retry_step() {
  local end=$((SECONDS + timeout))
  until attempt "$@"; do
    [[ "$SECONDS" -lt "$end" && "$(error "$1")" != *authentication\ failed* ]] || die "$1: $(error "$1")"
    sleep 1
  done
}

# kubectl exec can cut a stream short and still succeed, so each copy is checked where it arrives.
# upload POD FILE NAME
upload() {
  local _ sum
  sum="$(sha256 <"$2")"
  for _ in 1 2 3; do
    [ "$(in_pod "$1" 'cat >"$1" && sha256sum "$1"' "$3" <"$2")" != "$sum  $3" ] || return 0
  done
  die "$1: the copy of $2 did not arrive whole, three times. The fault is in the connection or the volume, not the file"
}

# download POD FILE
download() {
  local _
  for _ in 1 2 3; do
    if in_pod "$1" 'cat own.db && sleep 1' </dev/null >"$scratch/db" && is_whole "$scratch/db"; then
      mv "$scratch/db" "$2"
      say "Saved the data of $1 as $2"
      return
    fi
  done
  die "$1: the copy of its data did not arrive whole, three times"
}

# A snapshot ends with its own SHA-256.
is_whole() {
  local size=$(($(wc -c <"$1") - 32))
  [ "$size" -gt 0 ] && [ "$(head -c "$size" <"$1" | sha256)" = "$(tail -c 32 <"$1" | od -An -vtx1 | tr -d ' \n')" ]
}

doubt() { doubts+=$'\n'"  - $*"; }

confirm() {
  local answer=''
  [ -z "$yes" ] || return 0
  printf 'Type yes to go on: '
  read -r answer || true
  [[ "$answer" =~ ^[Yy]([Ee][Ss])?[[:space:]]*$ ]] || die 'the answer was not yes'
}

# --- what it refuses ---

check_input() {
  local program
  for program in "${kubectl[0]}" jq openssl; do command -v "$program" >/dev/null || die "$program is not installed"; done
  [ -f "$steps" ] || die "$steps is missing"
  if [ -n "$password_file" ]; then
    # Without the byte order mark and the line end that editors add.
    login="$(LC_ALL=C sed $'s/^\357\273\277//; s/\r$//; q' <"$password_file")" || die "$password_file can't be read"
    [ -n "$login" ] || die "the first line of $password_file has no password"
    login="${user:-root}:$login"
  fi
  [ ! -e "$save" ] || die "$save exists, and is not overwritten"
  [[ -z "$from" || -w "$(dirname "${save:-.}")" ]] || die "the data of $from can't be saved in $(dirname "${save:-$PWD/.}")"
  wanted="$from"
  [ -n "$snapshot" ] || return 0
  [[ -f "$snapshot" && -r "$snapshot" ]] || die "$snapshot is not a readable file"
  # bbolt's magic number, in either byte order.
  [[ "$(od -An -tx1 -j 16 -N 4 <"$snapshot" 2>/dev/null | tr -d ' ')" =~ ^(edda0ced|ed0cdaed)$ ]] ||
    die "$snapshot is not a database of etcd. If it is compressed, unpack it"
  if ! is_whole "$snapshot"; then
    [ $(($(wc -c <"$snapshot") % 4096)) -eq 0 ] || die "$snapshot is damaged or cut short: it does not match its checksum"
    doubt "$snapshot has no checksum: it is a copy of member/snap/db, or cut short"
  fi
  wanted="sha256:$(sha256 <"$snapshot")"
}

read_statefulset() {
  local owner
  k get statefulset "$name" -o json >"$scratch/set"
  say "StatefulSet $namespace/$name, context $(k config view --minify -o 'jsonpath={.current-context} ({..server})')"
  read -r phase id source <<<"$(from_set '.metadata.annotations["etcd-guard.io/restore"] // ""')"
  [[ -z "$phase" || -n "$undo" || ("$phase" != undo && "$wanted" = "$source" && -z "$save") ]] ||
    die 'an earlier run has to be finished first'
  owner="$(from_set '.metadata.ownerReferences[0] // empty | "\(.kind) \(.name)"')"
  [[ -z "$owner" || -n "$save" ]] || die "it belongs to $owner, whose operator would interfere. Use that operator's restore"
  [ "$(from_set .spec.replicas)" -gt 0 ] || die 'it has no pods. Scale it to the number of its members first'
  read -ra pods <<<"$(from_set '["\(.metadata.name)-\(range(.spec.replicas) + (.spec.ordinals.start // 0))"] | join(" ")')"
  [[ -z "$from" || " ${pods[*]} " = *" $from "* ]] || die "$from is not one of ${pods[*]}"
  [ -z "$save" ] || pods=("$from")
  selector="$(from_set '.spec.selector.matchLabels // {} | to_entries | map("\(.key)=\(.value)") | join(",")')"
  container="$(from_set '.spec.template.spec.containers |
    if $container != "" then map(select(.name == $container))
    elif length > 1 then map(select(.name == "etcd" or any(.ports[]?; .containerPort == 2380))) else . end |
    select(length == 1)[0].name')"
  [ -n "$container" ] || die "name etcd's container with --container: $(from_set '[.spec.template.spec.containers[].name] | join(", ")')"
  volume="$(from_set '[.spec.volumeClaimTemplates[]?.metadata.name] as $claims | .spec.template.spec.containers[] |
    select(.name == $container) | [.volumeMounts[]?.name | select(IN($claims[]))][0] // ""')"
  [ -n "$volume" ] || die "its data is on no PVC: the container $container mounts no volumeClaimTemplate"
}

check_pods() {
  local pod state prefix="  ${kubectl[*]} -n $namespace"
  read_pods
  k get pvc -o json >"$scratch/claims"
  for pod in "${pods[@]}"; do
    state="$(from_pod "$pod" 'if .metadata.deletionTimestamp then "Terminating"
      elif .metadata.annotations["etcd-guard.io/restore-image"] then "Running" else .status.phase end')"
    [[ -n "$state" || "$(from_set .spec.podManagementPolicy)" = Parallel ]] ||
      die "$pod is not created until the pods before it are Ready. This ends that order, and keeps pods and PVCs:
$prefix get statefulset $name -o json | jq '.spec.podManagementPolicy = \"Parallel\"' >$name.json &&
$prefix replace --force --cascade=orphan -f $name.json"
    [ "$state" = Running ] || die "$pod is ${state:-missing}, so its volume can't be mounted. This shows why:
$prefix describe statefulset/$name pod/$pod
If its node is lost, shut that machine down and delete the Node. Only if the volume is lost for good, replace it.
First save a survivor's data with --from POD --save FILE, since empty members can outvote it. This DELETES the volume:
$prefix annotate --overwrite pvc $volume-$pod etcd-guard.io/break-glass='the volume is lost'
$prefix delete pvc $volume-$pod --wait=false
$prefix delete pod $pod --wait=false"
    [[ -n "$save" || "$(from_pod "$pod" '.spec.containers | etcd | [.command[]?, .args[]?, (.env[]? | "\(.name)=\(.value)")] |
      any(test("force.new.cluster(=(t|true|1))?(\\s|$)"; "i"))')" = false ]] ||
      die "$pod would drop the other members by --force-new-cluster. Take that out of the template, and replace the pod"
  done
}

# --- reading the volumes ---

# add_container POD FIELDS: adds an ephemeral container with the image and rights of etcd's, and with its volumes in /volumes.
add_container() {
  from_pod "$1" '(.spec.containers | etcd) as $etcd | del(.metadata.resourceVersion) | .spec.ephemeralContainers += [{
      image: (.metadata.annotations["etcd-guard.io/restore-image"] // $etcd.image), securityContext: $etcd.securityContext,
      volumeMounts: $etcd.volumeMounts | unique_by(.name) | map({name, mountPath: "/volumes/\(.name)"})
    } * ('"$2"')]' "${@:3}" --arg work "$work" |
    k replace --raw "/api/v1/namespaces/$namespace/pods/$1/ephemeralcontainers" -f - >/dev/null
}

# etcd's image has no shell. So one container copies busybox to the volume, and a second runs it in etcd's image until
# its work folder is gone. It removes the work folders of earlier runs, which ends those.
open_volumes() {
  local pod image="${BUSYBOX_IMAGE:-busybox:1.37-musl}"
  say "Opening the volumes with ephemeral containers of $image and of etcd's image"
  work="/volumes/$volume/busybox-restore-$run"
  for pod in "${pods[@]}"; do
    add_container "$pod" '{name: "busybox-\($run)", $image, command: ["/bin/busybox", "cp", "/bin/busybox", "\($work).bin"],
      securityContext: (.spec.securityContext + $etcd.securityContext |
        if .runAsNonRoot then {runAsUser: (.runAsUser // 65532)} else {} end)}' --arg image "$image"
  done
  await_container busybox "busybox could not be copied from $image to its volume"
  for pod in "${pods[@]}"; do
    add_container "$pod" '[.spec.volumes[] | select(.persistentVolumeClaim.claimName == "\(.name)-\($pod)").name] as $claims | {
      name: "restore-\($run)", command: ["\($work).bin", "sh", "-c", $main, $work], envFrom: $etcd.envFrom,
      env: [($etcd.env[]? | select(.valueFrom.resourceFieldRef | not)),
        {name: "RESTORE_WORK", value: $work}, {name: "RESTORE_FLAGS", value: $flags},
        {name: "RESTORE_COMMAND", value: [$etcd.command[]?, $etcd.args[]?] | join(" ")},
        {name: "RESTORE_MOUNTS", value: $etcd.volumeMounts | sort_by(.mountPath) | reverse | map([.mountPath,
          "/volumes/\(.name)/\(.subPath // .subPathExpr // "")", if .name | IN($claims[]) then "pvc" else "other" end] |
          map(rtrimstr("/")) | join("|")) | join("\n")}]}' --arg flags "$flags" --arg main '
      set -e; "$0.bin" mkdir -m 700 "$0" "$0/bin"; "$0.bin" --install -s "$0/bin"; PATH="$0/bin"
      for old in "${0%/*}"/busybox-restore-*; do [ "${old%.bin}" = "$0" ] || rm -rf "$old" || true; done
      trap "rm -rf $0 $0.bin" EXIT; trap exit TERM
      until [ -e "$0/end" ]; do sleep 1; [ -d "$0" ]; done'
  done
  await_container restore "busybox does not run. It has to be statically linked, and the volume must not be noexec"
  each upload "$steps" steps
  each step configure
}

# await_container NAME FAILURE
await_container() {
  local pod failure state=".status.ephemeralContainerStatuses[]? | select(.name == \"$1-$run\") | .state"
  await 'no ephemeral container starts. If its node is lost, shut that machine down and delete the Node' \
    "$state | .terminated or (.running and \"$1\" == \"restore\") or (.waiting.reason // \"\" | test(\"Err|Image\"))"
  for pod in "${pods[@]}"; do
    failure="$(from_pod "$pod" "$state | .waiting // .terminated // empty | select(.exitCode != 0) | .message // .reason")"
    [ -z "$failure" ] || die "$pod: $2: $failure $(k logs "$pod" -c "$1-$run" 2>/dev/null)"
  done
}

inspect() { attempt "$1" inspect || say "flaw=it can't be read ($(error "$1"))" >>"$scratch/$1.facts"; }
has_data() { [[ "$(fact "$1" revision)" -gt 1 ]]; }
# The end of a WAL may hold writes that a later leader has dropped, so the revision known to be committed counts first.
committed() { fact "$1" committed | grep . || fact "$1" revision; }
is_ahead() {
  local lead=$(($(committed "$1") - $(committed "$2")))
  ((lead > 0 || (lead == 0 && $(fact "$1" revision) > $(fact "$2" revision))))
}
is_corrupt() { all_facts corrupt | grep -x -e 0 -e "$(fact "$1" member)" >/dev/null; }

# Prints what etcd-guard last saw on the pod's PVC. A raft index can be compared with another, but not with a revision.
recorded_index() {
  jq -r --arg claim "$volume-$1" --slurpfile claims "$scratch/claims" '
    ($claims[0].items[] | select(.metadata.name == $claim).metadata.uid) as $uid |
    [.items[].status.volumes[$uid].raftIndex // empty | tonumber] | max // empty' "$scratch/guards"
}

show_volumes() {
  local pod notes row='%-24s %-12s %-8s %-17s %-15s %s\n'
  say 'Reading a copy of each volume'
  each inspect
  k get etcdguards -o json >"$scratch/guards" 2>/dev/null || : >"$scratch/guards"
  best=''
  # shellcheck disable=SC2059  # one format for all rows
  print_row() { printf "$row" "$1" "${2:--}" "${3:--}" "${4:--}" "${5:--}" "$6"; }
  print_row POD REVISION KEYS CLUSTER 'RAFT INDEX SEEN' NOTE
  for pod in "${pods[@]}"; do
    notes="$(fact "$pod" flaw)"
    has_data "$pod" || notes="${notes:-empty}"
    if is_corrupt "$pod"; then
      notes="a CORRUPT alarm names it${notes:+; $notes}"
    elif has_data "$pod" && { [ -z "$best" ] || is_ahead "$pod" "$best"; }; then
      best="$pod"
    fi
    print_row "$pod" "$(fact "$pod" revision)" "$(fact "$pod" keys)" "$(fact "$pod" cluster)" "$(recorded_index "$pod")" "$notes"
  done
}

# weigh SOURCE: collects the doubts about a pod, or about `snapshot`.
weigh() {
  local pod seen own='' led='' revision
  revision="$(fact "$1" revision)"
  [ "$1" = snapshot ] || own="$(recorded_index "$1")"
  ! is_corrupt "$1" || doubt "a CORRUPT alarm names $1, or names no member"
  [[ "$1" != snapshot || -z "$(fact "$1" corrupt)" ]] || doubt 'the snapshot was taken during a CORRUPT alarm'
  for pod in "${pods[@]}"; do
    if [ -n "$(fact "$pod" flaw)" ]; then
      seen="$(recorded_index "$pod")"
      doubt "$pod can't be compared: $(fact "$pod" flaw)"
      [[ -z "$own" || "$seen" -le "$own" ]] || doubt "$pod was ahead of $1: etcd-guard saw raft index $seen against $own"
    fi
    has_data "$pod" || continue
    if [[ -n "$(fact "$1" cluster)" && -n "$(fact "$pod" cluster)" && "$(fact "$pod" cluster)" != "$(fact "$1" cluster)" ]]; then
      doubt "$pod can't be compared: it has the data of another cluster"
    elif [ "$(fact "$pod" revision)" -gt "$revision" ]; then
      doubt "$pod has newer data, which etcd would lose: revision $(fact "$pod" revision) against $revision"
    elif is_ahead "$pod" "$1"; then
      doubt "$pod may have newer data: it has committed revision $(committed "$pod") against $(committed "$1")"
    fi
    [[ "$(fact "$pod" leader)" != [1-9]* ]] || led+=" $pod"
  done
  [ -z "$led" ] || doubt "etcd may need no restore, and may still take writes. These members have a leader:$led"
  for pod in $(jq -r --arg prefix "$volume-" '.items[].metadata.name | select(startswith($prefix)) | ltrimstr($prefix)' "$scratch/claims"); do
    [[ ! "$pod" =~ ^$name-[0-9]+$ || " ${pods[*]} " = *" $pod "* ]] ||
      doubt "the PVC $volume-$pod can't be compared: it has no pod. If it is a member's, scale up first"
  done
}

# --- the restore ---

stage() {
  [[ -n "$snapshot" && "$1" = "${pods[0]}" ]] || { step "$1" need_room $(($(wc -c <"$file") / 512)); upload "$1" "$file" source.db; }
  step "$1" stage "$run" "$1" "$(fact "$1" peers)" "${@:2}"
}

check_restart() {
  step "$1" check_restart "$(from_pod "$1" '.spec.containers | etcd | .lifecycle.preStop.exec.command // [] | join(" ")')"
}

# Checks the source, asks, and unpacks it on each volume. etcd and its data are not touched yet.
prepare() {
  local pod chosen="${from:-snapshot}" cluster='' revision
  [ "$(all_facts peers | wc -l)" -eq ${#pods[@]} ] || die "members have the same peer URL: $(all_facts peers | xargs)"
  file="${snapshot:-$PWD/$namespace-$from-$run.db}"
  if [ -n "$snapshot" ]; then
    step "${pods[0]}" need_room $(($(wc -c <"$file") / 512))
    upload "${pods[0]}" "$file" source.db
    subject=snapshot attempt "${pods[0]}" examine source.db || die "$file can't be restored: $(error "${pods[0]}")"
  fi
  has_data "$chosen" || die "${from:-$file} has no data that can be read"
  [ -z "$(fact "$chosen" locked)" ] ||
    die "give the login that ${from:-$file} knows, with --password-file. etcd says: $(fact "$chosen" locked)"
  revision="$(fact "$chosen" revision)"
  weigh "$chosen"
  [ -z "$doubts" ] || say "Think twice:$doubts"
  [[ -z "$doubts" || -n "$force" ]] || die "mend that, choose another source, or accept it with --force"
  set_images stopped --dry-run=server
  say "All members will be stopped, and get the $(fact "$chosen" keys) keys of ${from:-$file} at revision $revision."
  say 'etcd loses all later writes. What the volumes hold now is moved aside, and --undo brings it back.'
  confirm
  [ -z "$from" ] || download "$from" "$file"
  say 'Unpacking the source on each volume'
  for pod in "${pods[@]}"; do cluster+=",$pod=$(fact "$pod" peers | sed "s/,/,$pod=/g")"; done
  staged=1
  # Above each revision that a client may have seen, so that watches start anew.
  each stage "${cluster#,}" $(($(all_facts revision | sort -n | tail -n 1) - revision + 1000000000))
  [ -n "$(all_facts bumped)" ] || say "This etcd can't bump the revision: restart its clients afterwards."
}

set_phase() {
  phase="$1"
  k annotate --overwrite statefulset "$name" "etcd-guard.io/restore=$phase $id $source" >/dev/null
}

# set_images stopped|original [OPTION]: the kubelet stops a container whose image changes, and can't start it while that
# image does not exist. The pod stays, and so do its volume, the template and all protection.
set_images() {
  local pod patch
  read_pods
  for pod in "${pods[@]}"; do
    patch="$(from_pod "$pod" '(.metadata.annotations["etcd-guard.io/restore-image"] // (.spec.containers | etcd).image) as $image |
      {original: [null, $image], stopped: [$image, ($image | sub("(:[^:/@]+)?(@.*)?$"; "")) + ":stopped-by-restore"]}[$to] |
      {metadata: {annotations: {"etcd-guard.io/restore-image": .[0]}}, spec: {containers: [{name: $container, image: .[1]}]}}' --arg to "$1")"
    k patch pod "$pod" -p "$patch" "${@:2}" >/dev/null ||
      die "the image of $pod can't be changed. If etcd-guard refuses that, suspend the EtcdGuard until the restore is done"
  done
}

# move_data swap|undo
move_data() {
  local pod
  set_phase "$1"
  say 'Stopping all members'
  set_images stopped
  # A member that is down may be about to restart. Once the kubelet has run a later container, it knows the new image.
  read_pods
  for pod in "${pods[@]}"; do add_container "$pod" '{name: "stopped-\($run)", command: ["\($work).bin", "true"]}'; done
  await_container stopped 'an ephemeral container has failed'
  await 'etcd does not stop' '.status.containerStatuses | etcd | .state.running | not'
  say 'Moving the data'
  each step "$1" "$id"
}

start_members() {
  say 'Starting all members. The kubelet may keep one that has been crashing waiting for five minutes.'
  set_images original
}

end_phase() {
  k annotate statefulset "$name" etcd-guard.io/restore- >/dev/null
  phase='' staged=''
}

restore() {
  [ "$phase" = check ] || each check_restart
  if [ -z "$phase" ]; then
    show_volumes
    prepare
    id="$run" source="$wanted"
  elif [ "$phase" = swap ]; then
    say "The restore $id goes on. etcd loses the writes that it has taken since that began."
    confirm
  fi
  if [ "$phase" != check ]; then move_data swap; set_phase check; fi
  start_members
  retry_step "${pods[0]}" write "$id"
  each retry_step check "$(fact "${pods[0]}" written)"
  [ "$(all_facts hash | wc -l)" -eq 1 ] || die "the members' hashes differ: $(all_facts hash | xargs)"
  end_phase
  say "Restored: etcd takes writes, and each member has $(fact "${pods[0]}" keys) keys with the hash $(all_facts hash)."
  say "Each volume keeps its old data in a folder *.before-$id."
}

undo_restore() {
  local pod
  [ -n "$phase" ] || id="$(all_facts restore | tail -n 1)"
  [ -n "$id" ] || die 'no volume has data that a restore has moved aside'
  for pod in "${pods[@]}"; do
    [[ -n "$phase" || "$(fact "$pod" restore)" = "$id" ]] ||
      die "the volume of $pod lacks its data from before the restore $id, so not all members could go back"
  done
  each check_restart
  set_images stopped --dry-run=server
  say "All members will be stopped, and get back what they had before the restore $id (UTC)."
  say "etcd loses the writes since that restore. They stay on each volume in a folder *.undone-$id."
  confirm
  move_data undo
  start_members
  end_phase
  say 'Undone: the members start on their old data.'
}

recommend() {
  show_volumes
  [ -n "$best" ] || { say 'No volume has sound data that can be read. Restore with --snapshot FILE.'; return; }
  weigh "$best"
  say "Of the volumes that can be read, $best has the most data. To restore from it, add: --from $best"
  [ -z "$doubts" ] || say "Think twice:$doubts"
}

save_snapshot() {
  step "$from" inspect
  has_data "$from" || die "$from has no data"
  [ -z "$(fact "$from" flaw)" ] || say "$from: $(fact "$from" flaw)"
  download "$from" "$save"
}

close_volume() {
  [[ -z "$staged" || -n "$phase" ]] || attempt "$1" unstage
  in_pod "$1" 'touch end' </dev/null
}

finish() {
  local code=$? next="To go on, run the restore from $source again, with the same command. To go back, use --undo."
  set +e
  trap '' PIPE
  # shellcheck disable=SC2046  # a list of pids
  kill $(jobs -p) 2>/dev/null
  [ "$code" -eq 0 ] || code=3
  case "$code $phase" in
    '3 ') code=1; say 'This run has not changed etcd or its data.' ;;
    '3 swap') say "UNFINISHED: members are stopped, or about to be, and all old data is kept. $next" ;;
    '3 check') say "UNFINISHED: all members have the restored data, but may be stopped, and are not checked. $next" ;;
    '3 undo') say 'UNFINISHED: members may be stopped, and not all may have their old data back. Run --undo again.' ;;
  esac >&2
  [ -z "$work" ] || each close_volume >/dev/null 2>&1
  rm -rf "$scratch"
  exit "$code"
}

scratch="$(mktemp -d)"
trap finish EXIT
trap 'exit 1' INT TERM HUP PIPE
check_input
read_statefulset
check_pods
open_volumes
if [ -n "$save" ]; then
  save_snapshot
elif [ -n "$undo" ]; then
  undo_restore
elif [ -n "$wanted" ]; then
  restore
else
  recommend
fi
