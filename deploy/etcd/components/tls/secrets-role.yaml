# etcd-guard may read the one Secret that its EtcdGuard names. Not called as in deploy/webhook/components/secrets,
# which a kustomization may have besides, such as for a password.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: etcd-guard-client-tls
  namespace: etcd
rules:
  - apiGroups: ['']
    resources: [secrets]
    resourceNames: [etcd-client-tls]
    verbs: [get]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: etcd-guard-client-tls
  namespace: etcd
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: etcd-guard-client-tls
subjects:
  - kind: ServiceAccount
    name: etcd-guard
    namespace: etcd-guard
