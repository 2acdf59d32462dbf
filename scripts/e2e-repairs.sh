#!/usr/bin/env bash
# Breaks etcd in each way that docs/repair.md describes, repairs it by scripts/restore.sh and the commands of that page,
# and checks that each member has every key and that the protection is as it was.
#
#   scripts/e2e-repairs.sh [SCENE]...
#
# The scenes run side by side, by default all, each in a namespace e2e-SCENE that is made and deleted again:
#
#   stale         the survivor is behind two members that can't read their data
#   killed        all members are killed, and two are corrupt
#   snapshot      an etcd with other names, TLS and a login; bad files, copies that are cut short, and --undo
#   interrupted   a restore and its undo are interrupted after each step
#   volumes       a lost volume, and a member that has founded its own cluster
#   members       members are replaced and removed, and alarms end
#   credentials   a new CA and a new password
#   replaced      a PVC is replaced after a restore, which then can't be undone
#   earlier       restores by the script of an earlier release are undone and finished
#   previous      the same for the release whose restore was the first in TypeScript
#   split         a member runs in another StatefulSet
#   quota         the snapshot is larger than etcd's quota
#   passwordless  root has no password, and another user's password is wrong
#   context       the current context is switched during a restore
#   colleague     somebody lists, and runs the same command, during a restore
#   deleted       a pod is deleted while the restore waits for it
#   crashing      two members sit in the kubelet's longest back-off
#   silent        a member hangs, and the user may not create a scratch pod
#   wal           the WAL is on a PVC of its own
#   ordered       OrderedReady, with the data at the mount point and the WAL beside it
#   hook          a preStop hook removes the member
#   recovery      the start script restores a snapshot, and ETCD_DISASTER_RECOVERY says so
#   unannounced   the same, but nothing says so
#   tools         the image has no etcdutl
#   pull          imagePullPolicy is Always, and the tag has left the registry
#   digests       a policy demands digests
#
# All but snapshot run under Pod Security `restricted`. test/restore-judge has random faults and a large etcd.
#
#   KUBECTL       which kubectl, with arguments if need be (default kubectl)
#   ETCD_IMAGE    an image on the nodes, in place of the one that deploy/etcd names
#   SNAPSHOT_MB   the size of the database in the scene snapshot (default 20)
#   PARALLEL      how many scenes run at a time (default: one more than the CPUs, and at most 5)
#   CHECKOUT      another checkout, whose scripts/restore.sh is tested
#
# It needs jq, and a throwaway cluster that has etcd-guard, installed as in the README, and the image busybox:1.37-musl.
# scripts/e2e-cluster.sh runs it.
# Exit code: 0 if all repairs worked, 1 if one did not, 2 for wrong usage.
# shellcheck disable=SC2317  # reached by the trap
set -euo pipefail

root="$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd -P)"

usage() { sed -n '2,/^# shellcheck/{/^# shellcheck/d;s/^# \{0,1\}//;p;}' "${BASH_SOURCE[0]}"; }
say() { printf '# %4d s  %s\n' "$SECONDS" "$*"; }
die() { say "FAIL $*"; exit 1; }

# The longest first.
scenes=(interrupted crashing snapshot earlier unannounced members volumes stale wal credentials killed replaced silent
  previous colleague split hook ordered pull tools digests passwordless quota context deleted recovery)
[ $# -gt 0 ] || set -- "${scenes[@]}"
for scene in "$@"; do
  case "$scene" in -h | --help) usage; exit 0 ;; esac
  [[ " ${scenes[*]} " = *" $scene "* ]] || { usage >&2; exit 2; }
done

checkout="$(cd "${CHECKOUT:-$root}" && pwd -P)"
read -ra program <<<"${KUBECTL:-kubectl}"
# Each scene runs three members and polls them. With more scenes, that alone uses up the CPUs.
cpus="$(getconf _NPROCESSORS_ONLN)"
parallel="${PARALLEL:-$((cpus < 4 ? cpus + 1 : 5))}"
# The repairs start kubectl so often that its garbage collection slows down a small machine.
export GOGC=off
# shellcheck source=scripts/repairs/steps.sh
. "$root/scripts/repairs/steps.sh"
# shellcheck source=scripts/repairs/accidents.sh
. "$root/scripts/repairs/accidents.sh"
# shellcheck source=scripts/repairs/checks.sh
. "$root/scripts/repairs/checks.sh"
# shellcheck source=scripts/repairs/disturbances.sh
. "$root/scripts/repairs/disturbances.sh"
# shellcheck source=scripts/repairs/setups.sh
. "$root/scripts/repairs/setups.sh"

play() {
  local name=etcd options='' keys=0 before='' output='' script=scripts/restore.sh
  # At once, since an idle etcd would slow the other scenes down.
  trap '[ $? -eq 0 ] || k get pods,pvc,etcdguards || true; remove_namespace 2>/dev/null' EXIT
  mkdir "$scratch/$1"
  cd "$scratch/$1"
  ln -s "$checkout/scripts" scripts
  "scene_$1"
  [ -z "$before" ] || retry are_objects_as_before || die "the restore has left objects changed: $output"
  settle
  write_keys last
  check_keys
  await 'deletion protection' kubectl delete namespace "$namespace" --dry-run=server
  say "ok $1"
  # Pids are reused in a run this long, and bash then forgets the exit code.
  touch "$scratch/e2e-$1.passed"
}

remove_namespace() {
  local guard
  for guard in $(get '{.items[*].metadata.name}' etcdguards); do
    name="$guard" patch_guard '{"policy":{"deletionProtection":false}}' >/dev/null || true
  done
  # The API server takes a moment to see that the protection is lifted.
  retry kubectl delete namespace "$namespace" --ignore-not-found --wait=false >/dev/null
}

scratch="$(mktemp -d "${TMPDIR:-/tmp}/etcd-guard-repairs.XXXXXX")"
namespaces=() code=0
finish() {
  for pid in $(jobs -pr); do kill "$pid" 2>/dev/null || true; done
  for namespace in ${namespaces[@]+"${namespaces[@]}"}; do remove_namespace; done
  [ "${#namespaces[@]}" -eq 0 ] || retry kubectl delete namespace "${namespaces[@]}" --ignore-not-found >/dev/null
  rm -rf "$scratch"
}
trap finish EXIT

for scene in "$@"; do
  while [ "$(jobs -pr | wc -l)" -ge "$parallel" ]; do sleep 1; done
  namespace="e2e-$scene"
  # This fails if it exists, so that only what was made here is deleted.
  kubectl create namespace "$namespace" --save-config >/dev/null
  namespaces+=("$namespace")
  play "$scene" </dev/null >"$scratch/$namespace.log" 2>&1 &
done
wait
for namespace in "${namespaces[@]}"; do
  if [ -e "$scratch/$namespace.passed" ]; then
    tail -n 1 "$scratch/$namespace.log"
  else
    code=1
    printf 'FAIL %s:\n' "$namespace"
    tail -n 50 "$scratch/$namespace.log" | cut -c1-1000
  fi
done
exit "$code"
