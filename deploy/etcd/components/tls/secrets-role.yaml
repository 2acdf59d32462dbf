# Lets etcd-guard read the Secret that the EtcdGuard names. The Role's name differs from that in
# deploy/webhook/components/secrets, so that a kustomization can include both, for example to add a password.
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
