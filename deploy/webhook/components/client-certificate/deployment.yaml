- op: test
  path: /spec/template/spec/containers/0/name
  value: etcd-guard
- op: add
  path: /spec/template/spec/containers/0/args/-
  value: --client-ca=/etc/etcd-guard/client-ca/ca.crt
# The common name, or a DNS name, of what the API servers present.
- op: add
  path: /spec/template/spec/containers/0/args/-
  value: --client-name=kube-apiserver-webhooks
# Without the ConfigMap new pods can't start: the rollout fails instead of waiting.
- op: add
  path: /spec/progressDeadlineSeconds
  value: 120
