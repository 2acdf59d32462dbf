# shellcheck shell=bash
# Scenes for the ways in which people set etcd up.
# shellcheck disable=SC2016,SC2034,SC2154  # programs for jq and other shells; variables of scripts/e2e-repairs.sh

scene_wal() {
  install_plain '.containers[0].volumeMounts += [{name: "wal", mountPath: "/fast"}] | sidecar |
    setting("ETCD_WAL_DIR"; "/fast/wal") | setting("ETCD_BACKEND_BATCH_INTERVAL"; "1h")' \
    '.volumeClaimTemplates += [.volumeClaimTemplates[0] | .metadata.name = "wal"]'
  write_keys unsaved
  ctl etcd-1 get kept/unsaved-1
  crash etcd-1 '! grep -q kept/unsaved member/snap/db'
  restore 0 Saved --from etcd-1 --save saved.db
  in_data etcd-1 'rmdir proxy'
  retry put_keys later
  restore 0 Restored --snapshot saved.db --force --yes
  check_keys
  restore 0 Undone --undo --yes
  keys=$((keys + 100))
}

# The folders are laid out as in the StatefulSet of etcd.io. The hook is harmless.
scene_ordered() {
  local pod uids
  install_plain 'sidecar | setting("ETCD_DATA_DIR"; "/var/lib/etcd") | setting("ETCD_WAL_DIR"; "/var/lib/etcd/wal") |
    .containers[0] |= (del(.readinessProbe, .startupProbe) | .lifecycle.preStop.exec.command = ["etcdctl", "version"])' \
    '.podManagementPolicy = "OrderedReady"'
  ctl etcd-2 get kept/first-1
  for pod in etcd-{0,1}; do
    k exec "$pod" -c sidecar -- /bin/busybox sh -ec \
      'kill -STOP $(pidof etcd); for file in /var/lib/etcd/wal/*.wal; do echo damaged >$file; done; kill -9 $(pidof etcd)'
  done
  before="$(describe_objects)" uids="$(list_pod_uids)"
  restore 0 Restored --from etcd-2 --force --yes
  [ "$(list_pod_uids)" = "$uids" ] || die 'it has deleted a pod, which OrderedReady might not have created again'
}

# --- start scripts and hooks ---

scene_hook() {
  create_scripts
  install_plain 'sidecar | scripted | .terminationGracePeriodSeconds = 10 |
    .containers[0].lifecycle.preStop.exec.command = ["/scripts/prestop.sh"]'
  refuse preStop --from etcd-0 --force --yes
  # Without a quorum the hook can't remove anybody.
  crash etcd-1
  crash etcd-2
  restore 0 Restored --from etcd-0 --force --yes
}

# install_recovering PROGRAM: an etcd with 200 keys, whose start script goes back to a snapshot of 100.
install_recovering() {
  local pod
  create_scripts
  install_plain "sidecar | scripted | $1"
  for pod in etcd-{0,1,2}; do
    ctl "$pod" snapshot save /var/lib/etcd/last-night.db --endpoints="http://etcd-0.etcd.$namespace.svc:2379"
  done
  write_keys today
}

scene_recovery() {
  install_recovering 'setting("ETCD_DISASTER_RECOVERY"; "yes")'
  refuse ETCD_DISASTER_RECOVERY --from etcd-0 --force --yes
}

scene_unannounced() {
  local pod
  install_recovering .
  restore 3 'NOT restored' --from etcd-0 --force --yes
  ! grep -q ^Restored said || die 'it has said Restored'
  restore 0 Undone --undo --yes
  keys=100 check_keys
  # The start script has had only a copy, so the originals come back once it is mended.
  for pod in etcd-{0,1,2}; do in_data "$pod" 'rm ../last-night.db'; done
  restore 0 Undone --undo --force --yes
}

# --- images ---

# start_registry PORT: serves the images of test/fixtures/repairs/registry.sh on that port of each node's loopback.
start_registry() {
  repository="localhost:$1/etcd"
  create_scripts
  sed "s|ETCD_IMAGE|$(find_image)|; s|PORT|$1|" "$root/test/fixtures/registry.yaml" | k create -f -
  k rollout status daemonset/registry --timeout=10m
}

in_registry() {
  local pod
  for pod in $(k get pods -l app=registry -o name); do
    k exec "$pod" -c registry -- /bin/busybox sh -ec "cd /registry/v2/etcd/manifests; $1"
  done
}

scene_tools() {
  start_registry 25001
  # A node may have this tag from an earlier run.
  install_plain "pulled(\"$repository:slim.json\"; \"Always\")"
  refuse 'etcdutl.*--tools-image' --from etcd-0 --force --yes
  restore 0 Restored --from etcd-0 --force --yes --tools-image "$repository:whole.json"
}

scene_pull() {
  start_registry 25002
  install_plain "pulled(\"$repository:whole.json\"; \"Always\")"
  in_registry 'mv whole.json gone'
  refuse "$repository:whole.json" --from etcd-0 --force --yes
  in_registry 'mv gone whole.json'
  restore 0 Restored --from etcd-0 --force --yes
}

scene_digests() {
  local image
  start_registry 25003
  image="$repository@sha256:$(in_registry 'sha256sum whole.json' | sed -n '1s/ .*//p')"
  install_plain "pulled(\"$image\"; \"IfNotPresent\")"
  sed "s/NAMESPACE_UID/$(get '{.metadata.uid}' namespace "$namespace")/; s/NAMESPACE/$namespace/" \
    "$root/test/fixtures/digest-policy.yaml" | kubectl create -f -
  await 'needs a digest' k set image pod/etcd-0 "etcd=$repository:whole.json" --dry-run=server
  BUSYBOX_IMAGE="$image" restore 0 Restored --from etcd-0 --force --yes
}
