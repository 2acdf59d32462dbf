- op: test
  path: /spec/template/spec/containers/0/name
  value: etcd-guard
- op: add
  path: /spec/template/spec/containers/0/args/-
  value: --tls-cert=/etc/etcd-guard/tls/tls.crt
- op: add
  path: /spec/template/spec/containers/0/args/-
  value: --tls-key=/etc/etcd-guard/tls/tls.key
# If the Secret is missing, new pods can't start. Report the rollout as failed after two minutes.
- op: add
  path: /spec/progressDeadlineSeconds
  value: 120
