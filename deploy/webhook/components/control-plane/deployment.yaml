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
# Without a node for them new pods can't start: the rollout fails instead of waiting.
- op: add
  path: /spec/progressDeadlineSeconds
  value: 120
