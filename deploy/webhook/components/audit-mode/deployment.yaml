- op: test
  path: /spec/template/spec/containers/0/name
  value: etcd-guard
- op: add
  path: /spec/template/spec/containers/0/args/-
  value: --mode=audit
