#!/usr/bin/env bash
# Breaks deploy/etcd in each way that docs/repair.md describes, repairs it by the commands of that page or
# of etcd-guard's refusal, and checks that no write is lost. Side by side: without TLS and under deletion
# protection, and with TLS and no such protection.
# It also pastes the blocks in the wrong ways: unedited, with wrong values, too late, and twice.
#
#   scripts/e2e-repairs.sh [NAMESPACE]...
#
#   NAMESPACE   PREFIX-plain-SET or PREFIX-tls-SET, a namespace that is made and deleted again. SET is members,
#               quorum (repaired from a survivor) or snapshot. By default all six, with the prefix e2e
#   --help      this text
#
#   KUBECTL       which kubectl, with arguments if need be (default kubectl); 1.27 or newer
#   ETCD_IMAGE    in place of the one that deploy/etcd names; it needs etcd, etcdctl and etcdutl
#   REPAIRS       the repairs to run, in place of all: names of the functions in this script
#
# It needs a throwaway cluster that has etcd-guard, installed as in the README, and the image busybox:1.37.
# scripts/e2e-cluster.sh runs it.
# Exit code: 0 if all repairs worked, 1 if one did not, 2 for wrong usage.
# shellcheck disable=SC2317  # repairs are called by name
set -euo pipefail

root="$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd -P)"

usage() { sed -n '2,/^set -/{/^set -/d;s/^# \{0,1\}//;p;}' "${BASH_SOURCE[0]}"; }
say() { printf '# %4d s  %s\n' "$SECONDS" "$*"; }
die() { say "FAIL $*"; exit 1; }

[ $# -gt 0 ] || set -- e2e-{plain,tls}-{members,quorum,snapshot}
for namespace in "$@"; do
  case "$namespace" in
    -h | --help) usage; exit 0 ;;
    *-plain-members | *-tls-members | *-plain-quorum | *-tls-quorum | *-plain-snapshot | *-tls-snapshot) ;;
    *) usage >&2; exit 2 ;;
  esac
done

read -ra program <<<"${KUBECTL:-kubectl}"
# The repairs start kubectl so often that its garbage collection slows down a small machine.
kubectl() { GOGC=off command "${program[@]}" "$@"; }

# --- the page ---

# paste_block NAME [VALUES]: runs the block of that name in this shell, as if it had been pasted, with the
# values filled in after its first line.
paste_block() {
  local block -
  block="$(sed -n "/^\`\`\`sh $1\$/,/^\`\`\`\$/{/^\`\`\`/!p;}" "$root/docs/repair.md")"
  [ -n "$block" ] || die "docs/repair.md has no block $1"
  say "docs/repair.md: $*"
  [ $# -eq 1 ] || block="${block/$'\n'/$'\n'"$2"$'\n'}"
  # As in a reader's shell.
  set +u +o pipefail
  eval "$block"
}

# follow NAME [VALUES]: the block works, and shows no error of a step that it has retried.
follow() {
  paste_block "$@" 2>errors.log || { cat errors.log; die "the block $1"; }
  ! grep -E 'container not found|unhealthy cluster|STOPPED' errors.log || die "the block $1 has printed errors"
}

# Prints what a block that stops must not change. A generation counts each change of a spec; that of a pod
# also counts ephemeral containers.
describe_objects() {
  kubectl -n "$NS" get statefulsets,etcdguards,pods,pvc --no-headers \
    -o 'custom-columns=K:.kind,U:.metadata.uid,D:.metadata.deletionTimestamp,G:.metadata.generation' |
    awk '$1 == "Pod" { $4 = "" } { print }'
}

# expect_stop TEXT NAME [VALUES]: the block stops with that text, and has changed nothing.
expect_stop() {
  local before
  before="$(describe_objects)"
  if paste_block "${@:2}" 2>errors.log; then die "the block $2 has not stopped"; fi
  grep "^STOPPED: .*$1" errors.log || { cat errors.log; die "the block $2 has not said: $1"; }
  [ "$(describe_objects)" = "$before" ] || die "the block $2 has changed something before it stopped"
}

# paste_replacement POD: runs the command that etcd-guard prints when it refuses to delete the pod's PVC.
paste_replacement() {
  expect_answer $'Next: to replace the member and its volume:\n' pvc "data-$1"
  # etcd changes its member list only once all members have been connected for five seconds.
  sleep 5
  eval "$(sed -n '/^Next: to replace/{n;p;}' <<<"$answer")" || die 'the command of the refusal'
}

# --- the state of etcd ---

# is_answered TEXT KIND NAME: whether the answer to a dry run of the deletion has that text.
is_answered() {
  answer="$(kubectl -n "$NS" delete "$2" "$3" --dry-run=server 2>&1)" || true
  [[ "$answer" = *"$1"* ]]
}

expect_answer() { retry is_answered "$@" || die "not \"$1\", but: $answer"; say "$answer"; }

find_leader() {
  local pod
  for pod in etcd-0 etcd-1 etcd-2; do
    if is_answered "$pod leads" pod "$pod"; then leader=$pod; return; fi
  done
  return 1
}

# Waits until the rollout has ended, the leader is protected, and a follower could be deleted.
settle() {
  kubectl -n "$NS" rollout status statefulset/etcd --timeout=10m >/dev/null || die 'the rollout does not end'
  wait_ready etcd-0 etcd-1 etcd-2 >/dev/null
  retry find_leader || die "etcd-guard protects no leader: $answer"
  if [ "$leader" = etcd-1 ]; then follower=etcd-2; else follower=etcd-1; fi
  retry is_answered 'deleted' pod "$follower" || die "no follower may be deleted: $answer"
}

others_have_leader() { others_than "$1" && others_agree_on leader; }

write_key() {
  retry ctl "${2:-etcd-0}" put "kept/$1" yes >/dev/null || die 'etcd takes no writes'
  written+=("kept/$1")
}

# Checks that there are three members, and that each has every key that was written.
check_writes() {
  local pod stored
  for pod in etcd-0 etcd-1 etcd-2; do
    stored="$(retry ctl "$pod" get kept/ --prefix --keys-only | grep . | LC_ALL=C sort)"
    [ "$stored" = "$(printf '%s\n' "${written[@]}" | LC_ALL=C sort)" ] || die "$pod has only: $stored"
  done
  [ "$(ctl etcd-0 member list | grep -c ', started, ')" -eq 3 ] || die 'there are not three members'
}

check_no_break_glass_is_left() {
  local annotations
  annotations="$(get '{.items[*].metadata.annotations}' pvc,pods)"
  [[ "$annotations" != *break-glass* ]] || die 'a break-glass annotation is left behind'
}

# --- ways to break it ---

install() {
  local folder=deploy/etcd
  if [[ "$NS" = *-tls-* ]]; then
    folder=deploy/overlays/etcd/tls
    NAMESPACE="$NS" deploy/etcd/components/tls/make-certificates.sh
    follow tls
  fi
  # A quota of 8 MiB is quickly filled, and the CPU request lets eighteen members share two processors.
  # Probes come sooner, and a member without a quorum, which ignores SIGTERM, is killed sooner.
  kubectl kustomize "$root/$folder" |
    sed -e "s/^  namespace: etcd\$/  namespace: $NS/; s/\.etcd\.etcd\.svc/.etcd.$NS.svc/; s/1073741824/8388608/" \
      -e 's/cpu: 100m/cpu: 60m/; s/periodSeconds: 5$/periodSeconds: 2/' \
      -e 's/failureThreshold: 120$/failureThreshold: 300/' \
      -e 's/terminationGracePeriodSeconds: 30$/terminationGracePeriodSeconds: 3/' \
      -e "1,/^---/s/^  name: etcd\$/  name: $NS/" -e "${ETCD_IMAGE:+s|image: .*|image: $ETCD_IMAGE|}" |
    kubectl apply -f -
  ! is_protected || set_protection "$NS" true
}

is_protected() { [[ "$NS" = *-plain-* ]]; }

# set_protection NAMESPACE true|false
set_protection() {
  kubectl -n "$1" patch etcdguard etcd --type=merge -p "{\"spec\":{\"policy\":{\"deletionProtection\":$2}}}"
}

# wipe POD...: deletes the pods with their PVCs, so that they come back empty.
wipe() {
  suspend_guard true
  each delete_claim "$@"
  delete pod "$@"
  retry is_gone pvc "${@/#/data-}"
  suspend_guard false
}

set_strategy() { kubectl -n "$NS" patch statefulset etcd --type=merge -p "{\"spec\":{\"updateStrategy\":$1}}"; }

# raise_corrupt_alarm POD: by etcd's HTTP gateway, as etcdctl has no command for it.
raise_corrupt_alarm() {
  local alarm forward port tls=(--cacert ca.crt --cert etcd-client.crt --key etcd-client.key)
  alarm="{\"action\":\"ACTIVATE\",\"alarm\":\"CORRUPT\",\"memberID\":\"$(printf %u "0x$(member_id etcd-0 "$1")")\"}"
  "${program[@]}" -n "$NS" port-forward etcd-0 :2379 >forward.log &
  forward=$!
  retry grep -q 127.0.0.1 forward.log
  port="$(sed -n 's/.*127\.0\.0\.1:\([0-9]*\).*/\1/p' forward.log)"
  if [ "$SCHEME" = https ]; then
    (cd etcd-certificates && curl -fsS "${tls[@]}" "https://127.0.0.1:$port/v3/maintenance/alarm" -d "$alarm")
  else
    curl -fsS "http://127.0.0.1:$port/v3/maintenance/alarm" -d "$alarm"
  fi
  kill "$forward"
}

# --- the repairs ---

# With the strategy as Helm charts write it, and the pod that a rollout reaches last.
leader_is_replaced() {
  set_strategy '{"rollingUpdate":null}'
  retry kubectl exec -n etcd-guard deploy/etcd-guard -- etcd-guard handoff --to etcd-0 -n "$NS" --yes
  paste_replacement etcd-0
}

stray_member_is_replaced() {
  set_strategy '{"type":"OnDelete","rollingUpdate":null}'
  kubectl -n "$NS" set env statefulset/etcd ETCD_INITIAL_CLUSTER_STATE=new \
    "ETCD_INITIAL_CLUSTER=etcd-2=$(peer_url etcd-2)"
  wipe etcd-2
  wait_ready etcd-2
  kubectl -n "$NS" rollout undo statefulset/etcd
  set_strategy null
  if is_protected; then
    # The status names no leader, so the API server's policy answers in place of etcd-guard.
    expect_answer 'has deletion protection' pvc data-etcd-2
  else
    expect_answer 'docs/repair.md#a-member-has-founded-its-own-cluster' pvc data-etcd-2
  fi
  expect_stop 'same leader' stray POD=etcd-0
  for _ in $(seq "$(status etcd-0 Revision)"); do ctl etcd-2 put stray yes; done
  expect_stop 'etcd-2 has more data' stray POD=etcd-2
  write_key 'beside the stray member'
  follow stray POD=etcd-2
  settle
  expect_stop 'same cluster' stray POD=etcd-2
}

nospace_alarm_ends() {
  local _
  for _ in {1..20}; do
    head -c 1000000 /dev/zero | tr '\0' x |
      kubectl -n "$NS" exec -i etcd-0 -c etcd -- etcdctl "${TLS[@]}" "${LOGIN[@]}" put large >/dev/null || break
  done
  [[ "$(ctl etcd-0 alarm list)" = *NOSPACE* ]] || die 'there is no alarm'
  # An hour late: etcd has compacted by itself, and no write has made a revision since.
  ctl etcd-0 compact --physical "$(status etcd-0 Revision)"
  follow nospace VIA=etcd-0
  expect_stop 'no NOSPACE alarm' nospace VIA=etcd-0
}

corrupt_alarm_ends() {
  raise_corrupt_alarm etcd-2
  [[ "$(ctl etcd-0 alarm list)" = *CORRUPT* ]] || die 'there is no alarm'
  follow hashes VIA=etcd-0
  follow corrupt POD=etcd-2
  expect_stop 'no CORRUPT alarm' corrupt POD=etcd-2
  # The wrong pod, while etcd-2 is out.
  retry is_silent etcd-2
  expect_stop 'same leader' replace POD=etcd-1
  retry others_have_leader etcd-2
  follow handoff POD=etcd-2
  follow replace POD=etcd-2
}

member_without_pod_is_removed() {
  retry ctl etcd-0 member add etcd-3 --peer-urls="$(peer_url etcd-3)"
  expect_answer 'denied the request' pod "$follower"
  expect_stop 'etcd-2 answers' gone 'POD=etcd-2 VIA=etcd-0'
  follow gone 'POD=etcd-3 VIA=etcd-0'
  follow gone 'POD=etcd-3 VIA=etcd-0'
}

# The Secrets are replaced under the running members first, as by a renewal that went wrong.
authority_changes() {
  NAMESPACE="$NS" deploy/etcd/components/tls/make-certificates.sh other-authority
  expect_answer 'denied the request' pod "$follower"
  expect_stop 'new folder' authority DIR=other-authority
  follow authority DIR=new-authority
  kubectl replace --force -f new-authority/old-secrets.yaml
  restart_all
}

password_changes() {
  ctl etcd-0 user add root:first
  ctl etcd-0 user grant-role root root
  kubectl -n "$NS" create secret generic etcd-login --from-literal=username=root --from-literal=password=first
  kubectl -n "$NS" create role login --verb=get --resource=secrets --resource-name=etcd-login
  kubectl -n "$NS" create rolebinding login --role=login --serviceaccount=etcd-guard:etcd-guard
  ctl etcd-0 auth enable
  kubectl -n "$NS" patch etcdguard etcd --type=merge -p '{"spec":{"members":{"auth":{"secretName":"etcd-login"}}}}'
  follow login
  settle
  expect_stop 'not the login of root' password SECRET=other
  follow password SECRET=etcd-login
  settle
  paste_replacement "$follower"
}

# On a healthy etcd, where the blocks of a lost quorum have nothing to do.
slips_change_nothing() {
  local name before
  before="$(describe_objects)"
  for name in snapshot survivor rejoin restore unrestore handoff replace stray nospace hashes corrupt \
    authority password gone; do
    if paste_block "$name"; then die "the block $name works as it stands"; fi
  done
  [ "$(describe_objects)" = "$before" ] || die 'a block has changed something as it stands'
  expect_stop 'etcd-1 answers' survivor 'POD=etcd-0 LOST=(etcd-1 etcd-2)'
  expect_stop 'has not run to its end' rejoin
  expect_stop 'LOST has to be' survivor 'POD=etcd-0 LOST=(etcd-0 etcd-1)'
  expect_stop 'not one of' replace POD=etcd2
}

# etcd-2 survives, and the others come back empty: etcd-0 runs without answering, and etcd-1 keeps failing.
survivor_restores_the_quorum() {
  local right='POD=etcd-2 LOST=(etcd-0 etcd-1)' wrong='POD=etcd-0 LOST=(etcd-1 etcd-2)'
  suspend_guard true
  ! is_protected || expect_answer 'denied the request' pvc data-etcd-0
  set_strategy '{"type":"OnDelete","rollingUpdate":null}'
  # With these peers, no empty member can happen to join and so bring a quorum back.
  kubectl -n "$NS" set env statefulset/etcd ETCD_INITIAL_CLUSTER_STATE=new \
    "ETCD_INITIAL_CLUSTER=etcd-0=$(peer_url etcd-0),nobody=$SCHEME://127.0.0.1:1"
  wipe etcd-0 etcd-1
  expect_answer 'from etcd-2 (the survivor with the highest raft index)' pod etcd-2
  retry runs etcd-0
  expect_stop 'fill in' survivor
  expect_stop 'etcd-2 answers' survivor "$wrong"
  follow snapshot FROM=etcd-2
  # After a restart without a quorum, only the volumes tell who has the data.
  if [[ "$NS" = *-plain-* ]]; then
    suspend_guard true
    delete pod etcd-2
    suspend_guard false
    retry runs etcd-2
    expect_stop 'etcd-0 is down, or has no data' survivor "$wrong"
  fi
  follow survivor "$right"
  write_key 'while the survivor is alone' etcd-2
  [[ "$NS" = *-plain-* ]] || follow survivor "$right"
  follow rejoin
  settle
  expect_stop 'all is done' rejoin
}

snapshot_restores_the_quorum() {
  local good sum
  follow snapshot FROM=etcd-0
  good="$SAVED" sum="$(cksum "$SAVED")"
  ctl etcd-0 put kept/after-the-snapshot lost
  expect_stop 'may have newer data' restore "FILE=$good"
  wipe etcd-0 etcd-1 etcd-2
  retry kubectl -n "$NS" wait '--for=jsonpath={.status.phase}=Running' pod etcd-0 etcd-1 etcd-2
  head -c 8192 "$good" >truncated.db
  expect_stop 'not a whole snapshot' restore FILE=truncated.db
  # As an etcd before 3.5.10 does not know --bump-revision.
  expect_stop 'does not run' restore "FILE=$good RESTORE=(etcdutl snapshot restore --unknown-option)"
  follow restore "FILE=$good"
  expect_stop 'may have newer data' restore "FILE=$good"
  follow snapshot FROM=etcd-0
  [ "$(cksum "$good")" = "$sum" ] || die 'a later snapshot has overwritten the first'
}

# The restore fails after it has moved the data of etcd-0 alone.
restore_is_taken_back() {
  follow snapshot FROM=etcd-0
  write_key 'after the snapshot that is taken back'
  paste_block restore || true
  # shellcheck disable=SC2034  # the functions of the page read them
  STAMP=1 FILE="$SAVED"
  stop_members
  each unpack etcd-0 etcd-1 etcd-2
  swap etcd-0
  follow unrestore STAMP=1
  wait_ready etcd-0 etcd-1 etcd-2
  expect_stop 'may have newer data' unrestore STAMP=1
}

list_repairs() {
  local members='leader_is_replaced member_without_pod_is_removed corrupt_alarm_ends'
  members+=' stray_member_is_replaced nospace_alarm_ends'
  case "$NS" in
    *-tls-members) echo "$members" ;;
    *-members) echo slips_change_nothing "$members" ;;
    *-quorum) echo survivor_restores_the_quorum ;;
    *-tls-snapshot) echo snapshot_restores_the_quorum authority_changes password_changes ;;
    *) echo snapshot_restores_the_quorum restore_is_taken_back password_changes ;;
  esac
}

# --- the run ---

run_in_namespace() {
  local repair written=()
  mkdir "$scratch/$1"
  cd "$scratch/$1"
  ln -s "$root/deploy" deploy
  follow setup "NS=$1"
  install
  settle
  write_key first
  for repair in ${REPAIRS:-$(list_repairs)}; do
    say "$repair"
    "$repair"
    settle
    write_key "after $repair"
    check_writes
    check_no_break_glass_is_left
    say "ok $NS: $repair"
  done
}

# The API server takes a moment to see that the protection is lifted.
delete_namespaces() {
  local _
  for _ in {1..10}; do
    kubectl delete namespace "${namespaces[@]}" --ignore-not-found >/dev/null && return
    sleep 1
  done
  return 1
}

scratch="$(mktemp -d "${TMPDIR:-/tmp}/etcd-guard-repairs.XXXXXX")"
namespaces=() pids=() code=0
finish() {
  local namespace
  [ "${#pids[@]}" -eq 0 ] || kill "${pids[@]}" 2>/dev/null || true
  for namespace in ${namespaces[@]+"${namespaces[@]}"}; do set_protection "$namespace" false >/dev/null || true; done
  [ "${#namespaces[@]}" -eq 0 ] || delete_namespaces
  rm -rf "$scratch"
}
trap finish EXIT

for namespace in "$@"; do
  # This fails if it exists, so that only what was made here is deleted.
  kubectl create namespace "$namespace" --save-config >/dev/null
  namespaces+=("$namespace")
  run_in_namespace "$namespace" </dev/null >"$scratch/$namespace.log" 2>&1 &
  pids+=($!)
done
for index in "${!pids[@]}"; do
  namespace="${namespaces[index]}"
  if wait "${pids[index]}"; then
    grep '^#.* ok ' "$scratch/$namespace.log"
  else
    code=1
    printf 'FAIL %s:\n' "$namespace"
    tail -n 40 "$scratch/$namespace.log" | cut -c1-1000
    kubectl -n "$namespace" get pods,pvc,etcdguards || true
  fi
done
pids=()
exit "$code"
