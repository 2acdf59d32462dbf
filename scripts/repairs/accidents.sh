# shellcheck shell=bash
# Scenes for what can happen to an etcd, or to its restore.
# shellcheck disable=SC2016,SC2034,SC2154  # programs for jq and other shells; variables of scripts/e2e-repairs.sh

scene_stale() {
  install_plain sidecar
  await etcd-1 get '{.status.volumes}' etcdguard etcd
  crash etcd-1
  write_keys missed
  # A change of the spec renews the status at once.
  patch_guard '{"members":{"voters":3}}'
  retry is_recorded_behind
  crash etcd-0 'chmod 0 member'
  crash etcd-2 'chmod 0 member'
  in_data etcd-1 'rmdir proxy'
  before="$(describe_objects)"
  restore 1 'etcd-0 was ahead of etcd-1' --from etcd-1 --yes
  has_said "etcd-2 can't be compared: .*permission denied"
  in_data etcd-0 'chmod 700 member'
  in_data etcd-2 'chmod 700 member'
  restore 1 'etcd-0 has newer data' --from etcd-1 --yes
  follow survivor POD=etcd-0 <<<$'YES\r'
}

scene_killed() {
  # With this interval the writes are only in the WAL.
  install_plain 'sidecar | setting("ETCD_BACKEND_BATCH_INTERVAL"; "1h")'
  write_keys unsaved
  ctl etcd-1 get kept/unsaved-1
  crash etcd-1 '! grep -q kept/unsaved member/snap/db'
  crash etcd-0 'dd if=/dev/urandom of=member/snap/db bs=4096 count=4 conv=notrunc'
  crash etcd-2 'for file in member/wal/*.wal; do echo damaged >$file; done'
  before="$(describe_objects)"
  follow show | tee said
  has_said 'etcd-1 has the most data'
  has_said "etcd-2 can't be compared: its WAL"
  restore 0 Restored --from etcd-1 --force --yes
}

scene_snapshot() {
  local number file='my backups/last night.db' login=(--password-file 'my password.txt')
  name=store options='--endpoints=https://127.0.0.1:4001 --cert=/pki/tls.crt --key=/pki/tls.key --insecure-skip-tls-verify'
  make_certificates
  install < <(sed "s|ETCD_IMAGE|$(find_image)|" "$root/test/fixtures/store.yaml"; echo ---; cat "$root/deploy/etcd/components/tls/secrets-role.yaml")
  for number in $(seq "${SNAPSHOT_MB:-20}"); do retry put_megabyte "large/$number"; done
  enable_login 'p$a:"s'
  options+=' --user=root:p$a:"s'
  printf '\357\273\277%s\r\n' 'p$a:"s' >'my password.txt'
  mkdir 'my backups'
  before="$(describe_objects)"
  with_fault '*" snapshot") if mkdir cut-down; then head -n 2 | real "$@" >whole; head -c 262144 whole; else real "$@"; fi' \
    restore 0 Saved --from store-1 --save "$file" "${login[@]}"
  retry put_keys later
  head -c 262144 "$file" >short.db
  restore 1 "short.db can't be restored" --snapshot short.db --force --yes "${login[@]}"
  restore 1 'requires authentication' --snapshot "$file" --force --yes
  with_fault '*" receive /"*) if mkdir "cut-$(echo "$*" | grep -ow "store-[0-9]")"; then head -c 262144 | real "$@"; else real "$@"; fi' \
    restore 0 'store-0 has newer data' --snapshot "$file" --force --yes "${login[@]}"
  [[ -d cut-down && -d cut-store-2 ]] || die 'no copy was cut short'
  check_keys
  [ "$(field Revision store-0 endpoint status)" -gt 1000000000 ] || has_said "can't bump the revision"
  follow undo <<<y
  keys=$((keys + 100))
}

scene_interrupted() {
  local command=(--snapshot saved.db --force --yes)
  install_plain
  follow save POD=etcd-0 FILE=saved.db
  retry put_keys later
  before="$(describe_objects)"
  interrupt_after '*etcd-0*" receive /"*' restore 1 'has not changed etcd' "${command[@]}"
  interrupt_after '*"patch statefulset"*\"swap\ *' restore 3 'members are stopped' "${command[@]}"
  interrupt_after '*"patch pod etcd-1"*' restore 3 'members are stopped' "${command[@]}"
  with_fault '*etcd-2*" move "*.before-*) exit 1' restore 3 'members are stopped' "${command[@]}"
  # The new pod starts on the old data.
  with_fault '*etcd-2*" unpack "*) real -n e2e-interrupted delete pod etcd-2 >&2; real "$@"' \
    restore 3 'etcd-2 was deleted' "${command[@]}"
  await Running. get '{.status.phase}{.metadata.deletionTimestamp}.' pod etcd-2
  interrupt_after '*"patch statefulset"*\"check\ *' restore 3 'have the restored data' "${command[@]}"
  interrupt_after '*"patch pod etcd-0"*' restore 3 'have the restored data' "${command[@]}"
  follow snapshot FILE=saved.db
  check_keys
  before="$(describe_objects)"
  with_fault '*etcd-1*" move "*.undone-*) exit 1' restore 3 'Run --undo again' --undo --yes
  restore 0 Undone --undo --yes
  keys=$((keys + 100))
}

scene_volumes() {
  local volume
  install_plain sidecar
  set_strategy '{"type":"OnDelete","rollingUpdate":null}'
  k set env statefulset/etcd -c etcd "ETCD_INITIAL_CLUSTER=etcd-2=$(peer_url etcd-2)"
  volume="$(get '{.spec.volumeName}' pvc data-etcd-2)"
  kubectl delete pv "$volume" --wait=false
  kubectl patch pv "$volume" --type=merge -p '{"metadata":{"finalizers":null}}'
  k annotate pod etcd-2 etcd-guard.io/break-glass=test
  # The files are lost too: minikube gives a new PVC the folder of the old one.
  in_data etcd-2 'kill -STOP $(pidof etcd); rm -r member'
  k delete pod etcd-2 --wait=false
  await Pending get '{.status.phase}' pod etcd-2
  restore 1 'data-etcd-2 has lost its PersistentVolume' --from etcd-0 --yes
  has_said '#replace-a-member-and-its-volume'
  # Somebody replaces the volume without removing the member.
  k annotate pvc data-etcd-2 etcd-guard.io/break-glass=test
  k delete pvc data-etcd-2 --wait=false
  k delete pod etcd-2 --wait=false
  retry ctl etcd-2 put kept/stray yes
  k rollout undo statefulset/etcd
  raise_corrupt_alarm etcd-1
  restore 1 'a CORRUPT alarm names etcd-1' --from etcd-1 --yes
  has_said 'etcd-2 .* another cluster'
  restore 1 'the answer was not yes' --from etcd-0 --force <<<no
  follow stray VIA=etcd-0 <<<yes
  set_strategy null
}

scene_members() {
  local _ id
  install_plain 'sidecar | setting("ETCD_QUOTA_BACKEND_BYTES"; "4194304")'
  # With the strategy as Helm charts write it, and the pod that a rollout reaches last.
  set_strategy '{"rollingUpdate":null}'
  retry kubectl exec -n etcd-guard deploy/etcd-guard -- etcd-guard handoff --to etcd-0 -n "$namespace" --yes
  paste_replacement etcd-0
  check_keys

  retry ctl etcd-0 member add etcd-3 --peer-urls="$(peer_url etcd-3)"
  retry follow remove VIA=etcd-0 "ID=$(follow list VIA=etcd-0 | awk '/etcd-3/ { print $2 }')"

  id="$(member_id etcd-2)"
  raise_corrupt_alarm etcd-2
  await CORRUPT follow alarms VIA=etcd-0
  follow hashes VIA=etcd-0
  retry follow remove VIA=etcd-0 "ID=$id"
  retry follow disarm VIA=etcd-0
  retry follow add VIA=etcd-0 POD=etcd-2 PVC=data-etcd-2 "URL=$(peer_url etcd-2)"
  check_keys

  for _ in {1..20}; do put_megabyte large || break; done
  await NOSPACE follow alarms VIA=etcd-0
  follow nospace VIA=etcd-0 "REVISION=$(field Revision etcd-0 endpoint status)"
  follow disarm VIA=etcd-0
}

scene_credentials() {
  options="$(print_block tls)"
  make_certificates
  install 'setting("ETCD_BCRYPT_COST"; "4")' < <(kubectl kustomize "$root/deploy/overlays/etcd/tls")
  make_certificates other-authority
  follow authority 'PODS=etcd-0 etcd-1 etcd-2'
  check_keys
  enable_login first
  # There is no terminal to type the passwords on.
  follow password VIA=etcd-0 SECRET=etcd-login PASSWORD=second 'root user passwd=root:first user passwd --interactive=false' <<<second
  options+=' --user=root:second'
  settle
  paste_replacement etcd-2
}

scene_replaced() {
  install_plain
  restore 0 Restored --from etcd-0 --force --yes
  write_keys since
  settle
  set_strategy '{"type":"OnDelete","rollingUpdate":null}'
  retry follow remove VIA=etcd-0 "ID=$(member_id etcd-2)"
  retry follow add VIA=etcd-0 POD=etcd-2 PVC=data-etcd-2 "URL=$(peer_url etcd-2)"
  retry ctl etcd-2 get kept/since-1
  refuse 'is gone from etcd-2' --undo --yes
  set_strategy '{"type":"RollingUpdate","rollingUpdate":{"partition":2}}'
}

scene_earlier() {
  local command=(--snapshot saved.db --force --yes)
  mkdir earlier
  # The last release whose restore was a shell script.
  git -C "$root" archive 588dd2cc scripts | tar -x -C earlier || die 'it needs the history: git fetch --unshallow'
  install_plain
  before="$(describe_objects)"
  script=earlier/scripts/restore.sh restore 0 Restored --from etcd-0 --force --yes
  mv "$namespace"-etcd-0-*.db saved.db
  retry put_keys undone
  restore 0 Undone --undo --yes
  check_keys
  retry put_keys later
  script=earlier/scripts/restore.sh with_fault '*etcd-2*"sh swap "*) exit 1' restore 3 UNFINISHED "${command[@]}"
  restore 0 Restored "${command[@]}"
  script=earlier/scripts/restore.sh interrupt_after '*annotate*=check*' restore 3 UNFINISHED "${command[@]}"
  restore 0 Restored "${command[@]}"
}

scene_previous() {
  local command=(--from etcd-0 --force --yes)
  mkdir previous
  # The last release that moved all data through this machine. Its dependencies are ours.
  git -C "$root" archive 8cc8f944 | tar -x -C previous || die 'it needs the history: git fetch --unshallow'
  ln -s "$root/node_modules" previous/node_modules
  install_plain
  before="$(describe_objects)"
  script=previous/scripts/restore.sh with_fault '*etcd-2*" move "*.before-*) exit 1' restore 3 UNFINISHED "${command[@]}"
  restore 0 Restored "${command[@]}"
  script=previous/scripts/restore.sh interrupt_after '*"patch pod etcd-1"*' restore 3 UNFINISHED "${command[@]}"
  restore 0 Undone --undo --yes
}
