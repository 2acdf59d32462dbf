# What auto-protect needs beyond ../../20-rbac.yaml. RBAC can't narrow the writes; policy.yaml does.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: etcd-guard-auto-protect
rules:
  # create, patch, delete: the EtcdGuards that it makes.
  - apiGroups: [etcd-guard.io]
    resources: [etcdguards]
    verbs: [create, patch, delete]
  # list, watch: etcds are found by their StatefulSets.
  - apiGroups: [apps]
    resources: [statefulsets]
    verbs: [list, watch]
  # list, watch: the etcds of operators that make bare pods are found by their headless Services.
  - apiGroups: ['']
    resources: [services]
    verbs: [list, watch]
  # get: the config files, scripts and variables that tell how an etcd listens.
  - apiGroups: ['']
    resources: [configmaps]
    verbs: [get]
  # patch: the label etcd-guard.io/protect=auto.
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
