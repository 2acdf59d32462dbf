- op: test
  path: /spec/template/spec/containers/0/name
  value: etcd-guard
- op: add
  path: /spec/template/spec/containers/0/args/-
  value: --metrics-tls-cert=/etc/etcd-guard/metrics-tls/tls.crt
- op: add
  path: /spec/template/spec/containers/0/args/-
  value: --metrics-tls-key=/etc/etcd-guard/metrics-tls/tls.key
- op: add
  path: /spec/template/spec/containers/0/args/-
  value: --metrics-token-file=/etc/etcd-guard/metrics-token/token
# If the Secrets are missing, new pods can't start. Report the rollout as failed after two minutes.
- op: add
  path: /spec/progressDeadlineSeconds
  value: 120
