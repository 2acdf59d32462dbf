# What injection needs beyond ../../20-rbac.yaml.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: etcd-guard-injection
rules:
  # patch: the condition etcd-guard.io/InSync of pods with that readiness gate, by the replica that
  # keeps the status. RBAC can't be narrowed to them. Without it they never become ready.
  - apiGroups: ['']
    resources: [pods/status]
    verbs: [patch]
  # get: whether a ConfigMap is there that a pod is about to have mounted, for a warning; what is in it is
  # not looked at. A Role per namespace that names its ConfigMaps does as well. Without either the pod is
  # made all the same, with a warning that this is not known.
  - apiGroups: ['']
    resources: [configmaps]
    verbs: [get]
  # get: whether its caBundle is still the one that etcd-guard's certificate needs. list, watch,
  # patch: to write it at once.
  - apiGroups: [admissionregistration.k8s.io]
    resources: [mutatingwebhookconfigurations]
    resourceNames: [etcd-guard-injection]
    verbs: [get, list, watch, patch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: etcd-guard-injection
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: etcd-guard-injection
subjects:
  - kind: ServiceAccount
    name: etcd-guard
    namespace: etcd-guard
