- op: test
  path: /spec/template/spec/containers/0/name
  value: etcd-guard
- op: add
  path: /spec/template/spec/containers/0/args/-
  value: --client-ca=/etc/etcd-guard/client-ca/ca.crt
# The common name or a DNS name in the API servers' client certificate.
- op: add
  path: /spec/template/spec/containers/0/args/-
  value: --client-name=kube-apiserver-webhooks
# If the ConfigMap is missing, new pods can't start. Report the rollout as failed after two minutes.
- op: add
  path: /spec/progressDeadlineSeconds
  value: 120
