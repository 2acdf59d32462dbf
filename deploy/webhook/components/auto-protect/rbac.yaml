# The permissions that auto-protect needs in addition to ../../20-rbac.yaml. RBAC can't restrict the writes any further,
# so policy.yaml does.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: etcd-guard-auto-protect
rules:
  # create, patch, delete: manage the EtcdGuards that auto-protect creates.
  - apiGroups: [etcd-guard.io]
    resources: [etcdguards]
    verbs: [create, patch, delete]
  # list, watch: find etcd clusters by their StatefulSets.
  - apiGroups: [apps]
    resources: [statefulsets]
    verbs: [list, watch]
  # list, watch: find etcd clusters by their headless Services, if an operator creates the pods directly.
  - apiGroups: ['']
    resources: [services]
    verbs: [list, watch]
  # get: read etcd's config files, scripts and variables, to find out how to connect to it.
  - apiGroups: ['']
    resources: [configmaps]
    verbs: [get]
  # patch: add the label etcd-guard.io/protect=auto.
  - apiGroups: ['']
    resources: [namespaces]
    verbs: [patch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: etcd-guard-auto-protect
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: etcd-guard-auto-protect
subjects:
  - kind: ServiceAccount
    name: etcd-guard
    namespace: etcd-guard
