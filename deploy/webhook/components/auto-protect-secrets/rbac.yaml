apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: etcd-guard-auto-protect-secrets
rules:
  # get: the certificates and passwords that EtcdGuards name.
  # list: to find a client certificate that an etcd takes, in its namespace.
  - apiGroups: ['']
    resources: [secrets]
    verbs: [get, list]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: etcd-guard-auto-protect-secrets
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: etcd-guard-auto-protect-secrets
subjects:
  - kind: ServiceAccount
    name: etcd-guard
    namespace: etcd-guard
