- op: test
  path: /spec/template/spec/containers/0/name
  value: etcd-guard
- op: add
  path: /spec/template/spec/containers/0/args/-
  value: --auto-protect-secrets
# Commands that are run in the pod have the same permissions, and don't see that flag.
- op: add
  path: /spec/template/spec/containers/0/env/-
  value:
    name: ETCD_GUARD_READS_ALL_SECRETS
    value: 'true'
