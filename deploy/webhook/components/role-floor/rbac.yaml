# What the labels need beyond ../../20-rbac.yaml. RBAC can't be narrowed to labels or to guarded pods.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: etcd-guard-role-labels
rules:
  # patch: etcd-guard.io/role on the pods of members, by the replica that writes the status.
  - apiGroups: ['']
    resources: [pods]
    verbs: [patch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: etcd-guard-role-labels
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: etcd-guard-role-labels
subjects:
  - kind: ServiceAccount
    name: etcd-guard
    namespace: etcd-guard
