# Each namespace whose EtcdGuards name Secrets or ConfigMaps (spec.members.tls, spec.members.auth) needs this Role and
# RoleBinding. Replace the namespace and the resourceNames with your own.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: etcd-guard-secrets
  namespace: default
rules:
  # get: read the Secrets during each review, so that a rotated Secret takes effect at once. etcd-guard needs neither
  # list nor watch, which would reveal every Secret in the namespace.
  - apiGroups: ['']
    resources: [secrets]
    resourceNames: [etcd-client-tls, etcd-auth]
    verbs: [get]
  # Needed only if the CA is in a ConfigMap.
  - apiGroups: ['']
    resources: [configmaps]
    resourceNames: [etcd-ca]
    verbs: [get]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: etcd-guard-secrets
  namespace: default
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: etcd-guard-secrets
subjects:
  - kind: ServiceAccount
    name: etcd-guard
    namespace: etcd-guard
