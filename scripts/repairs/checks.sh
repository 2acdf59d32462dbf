# shellcheck shell=bash
# Scenes for what a restore has to notice before it stops etcd.
# shellcheck disable=SC2016,SC2034,SC2154  # programs for jq and other shells; variables of scripts/e2e-repairs.sh

# The StatefulSet `more` adds a fourth member.
scene_split() {
  local cluster
  install_plain
  settle
  cluster="$(retry ctl etcd-0 member add more-0 --peer-urls="$(peer_url more-0)" | sed -n 's/^ETCD_INITIAL_CLUSTER="\(.*\)"$/\1/p')"
  k get statefulset etcd -o json | jq --arg cluster "$cluster" '{apiVersion, kind, metadata: {name: "more"}, spec} |
    .spec.replicas = 1 | (.spec.selector.matchLabels, .spec.template.metadata.labels).set = "more" |
    .spec.template.spec.containers[0].env += [{name: "ETCD_INITIAL_CLUSTER", value: $cluster},
      {name: "ETCD_INITIAL_CLUSTER_STATE", value: "existing"}]' | k create -f -
  retry ctl more-0 get kept/first-1
  refuse 'outside the StatefulSet.*more-0' --from etcd-0 --force --yes
  # It stays in the member list, as after a scale-down.
  k annotate pod more-0 etcd-guard.io/break-glass=test
  k delete statefulset more --cascade=foreground
  restore 0 Restored --from etcd-0 --force --yes
}

scene_quota() {
  local number
  install_plain
  follow save POD=etcd-0 FILE=small.db
  for number in {1..6}; do retry put_megabyte "large/$number"; done
  follow save POD=etcd-0 FILE=large.db
  refuse --quota-backend-bytes --snapshot large.db --force --yes -- --quota-backend-bytes=4194304
  restore 0 Restored --snapshot small.db --force --yes -- --quota-backend-bytes=4194304
}

# As in Kamaji, root has no password. Its certificate is not among the members' files.
scene_passwordless() {
  options="$(print_block tls)"
  make_certificates
  install < <(kubectl kustomize "$root/deploy/overlays/etcd/tls")
  ctl etcd-0 user add root --no-password
  ctl etcd-0 user grant-role root root
  ctl etcd-0 user add operator:secret
  ctl etcd-0 user grant-role operator root
  ctl etcd-0 auth enable
  echo wrong >wrong.txt
  refuse 'authentication failed' --user operator --password-file wrong.txt
  ! grep -q 'Reading a copy' said || die 'it has copied a healthy member'
  restore 3 'unverified.*root has no password' --from etcd-0 --force --yes
  retry ctl etcd-0 --user=operator:secret auth disable
}

# The current context changes while the restore waits at its question.
scene_context() {
  kubectl config view --minify --flatten >kubeconfig
  install_plain
  KUBECTL="${program[0]} --kubeconfig=kubeconfig" restore 0 Restored --from etcd-0 --force < <(switch_context >&2 && echo yes)
}

switch_context() {
  await 'All members will be stopped' cat said
  env "${program[0]}" --kubeconfig=kubeconfig config set-cluster other --server=https://127.0.0.1:1
  env "${program[0]}" --kubeconfig=kubeconfig config set-context other --cluster=other
  env "${program[0]}" --kubeconfig=kubeconfig config use-context other
}
