- op: test
  path: /spec/template/spec/containers/0/name
  value: etcd-guard
- op: add
  path: /spec/template/spec/containers/0/args/-
  value: --auto-protect-secrets
# Tells commands that you run in the pod about the permission, because they can't see the flag above.
- op: add
  path: /spec/template/spec/containers/0/env/-
  value:
    name: ETCD_GUARD_READS_ALL_SECRETS
    value: 'true'
