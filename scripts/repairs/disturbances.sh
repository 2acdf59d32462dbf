# shellcheck shell=bash
# Scenes for what gets in the way of a restore.
# shellcheck disable=SC2016,SC2034,SC2154  # programs for other shells; variables of scripts/e2e-repairs.sh

run_as_colleague() {
  await 'All members will be stopped' cat said
  mkdir colleague
  cd colleague || return
  ln -s ../scripts scripts
  restore 0 'has the most data'
  refuse 'another run is at work' --from etcd-0 --force --yes
}

# The first run waits at its question meanwhile.
scene_colleague() {
  install_plain
  restore 0 Restored --from etcd-0 --force < <((run_as_colleague >&2) && echo yes)
}

scene_deleted() {
  install_plain
  k annotate pod etcd-2 etcd-guard.io/break-glass=test
  RESTORE_TIMEOUT=120 with_fault '*/etcd-2/ephemeralcontainers*) real "$@" && real -n e2e-deleted delete pod etcd-2 >&2' \
    restore 1 'etcd-2 was deleted' --from etcd-0 --force --yes
}

await_longest_back_off() {
  local _
  for _ in 1 2 3; do retry prints 'back-off 5m' get '{.status.containerStatuses}' pod "$1" && return; done
}

# The restore waits at its question, so that the back-off can't end by itself while it prepares.
scene_crashing() {
  local pod uid
  install_plain sidecar
  for pod in etcd-{1,2}; do crash "$pod"; done
  uid="$(get '{.metadata.uid}' pod etcd-2)"
  restore 0 Restored --from etcd-0 < <(await_longest_back_off etcd-2 && echo yes)
  [ "$(get '{.metadata.uid}' pod etcd-2)" != "$uid" ] || die "it has waited out the kubelet's back-off"
}

# The user has only the permissions that docs/repair.md requires.
scene_silent() {
  local rule number=0 limited="${program[*]} --as=on-call"
  install_plain 'sidecar | setting("ETCD_BACKEND_BATCH_INTERVAL"; "1h") | del(.containers[0].livenessProbe)'
  for rule in get,patch:statefulsets get,list,patch:pods create:pods/exec update:pods/ephemeralcontainers list:pvc; do
    k create role "restore-$((++number))" --verb="${rule%:*}" --resource="${rule#*:}"
    k create rolebinding "restore-$number" --role="restore-$number" --user=on-call
  done
  write_keys unsaved
  ctl etcd-1 get kept/unsaved-1
  in_data etcd-1 'kill -STOP $(pidof etcd); ! grep -q kept/unsaved member/snap/db'
  KUBECTL="$limited" restore 0 Saved --from etcd-1 --save saved.db
  in_data etcd-1 'kill -CONT $(pidof etcd)'
  retry put_keys later
  KUBECTL="$limited" restore 0 Restored --snapshot saved.db --force --yes
}
