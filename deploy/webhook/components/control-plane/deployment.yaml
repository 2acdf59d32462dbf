- op: test
  path: /spec/template/spec/containers/0/name
  value: etcd-guard
- op: add
  path: /spec/template/spec/containers/0/args/-
  value: --control-plane-ca=/etc/etcd-guard/node/ca.crt
- op: add
  path: /spec/template/spec/containers/0/args/-
  value: --control-plane-cert=/etc/etcd-guard/node/healthcheck-client.crt
- op: add
  path: /spec/template/spec/containers/0/args/-
  value: --control-plane-key=/etc/etcd-guard/node/healthcheck-client.key
# If no node matches the affinity, new pods can't start. Report the rollout as failed after two minutes.
- op: add
  path: /spec/progressDeadlineSeconds
  value: 120
