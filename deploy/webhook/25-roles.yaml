# Rendered by `npm run chart` from deploy/chart/templates/25-roles.yaml.

# Extends the built-in roles view, edit and admin, so that anyone who can view a namespace can read its EtcdGuards and
# ExclusiveLocks.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: etcd-guard-view
  labels:
    rbac.authorization.k8s.io/aggregate-to-admin: 'true'
    rbac.authorization.k8s.io/aggregate-to-edit: 'true'
    rbac.authorization.k8s.io/aggregate-to-view: 'true'
rules:
  - apiGroups: [etcd-guard.io]
    resources: [etcdguards, exclusivelocks]
    verbs: [get, list, watch]
---
# Bind this role yourself, in the namespace of an etcd cluster, for the people who run that cluster. It is not part of
# any built-in role, because an EtcdGuard decides which Secrets etcd-guard authenticates with, where it sends those
# credentials, and who can delete the pods without a check.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: etcd-guard-edit
rules:
  - apiGroups: [etcd-guard.io]
    resources: [etcdguards]
    verbs: [create, update, patch, delete]
