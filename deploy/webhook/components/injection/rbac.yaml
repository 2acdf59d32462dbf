# Rendered by `npm run chart` from deploy/chart/templates/components/injection/rbac.yaml.

# The permissions that injection needs in addition to ../../20-rbac.yaml.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: etcd-guard-injection
rules:
  # patch: set the condition etcd-guard.io/InSync on pods with that readiness gate. Without this permission, those pods
  # never become ready. RBAC can't restrict the permission to those pods.
  - apiGroups: ['']
    resources: [pods/status]
    verbs: [patch]
  # get: warn if a ConfigMap that is about to be mounted does not exist. etcd-guard ignores the ConfigMap's content. You
  # can instead grant a Role in each namespace that names the ConfigMaps. Without either, the pod is still created, with
  # a warning that the ConfigMap could not be checked.
  - apiGroups: ['']
    resources: [configmaps]
    verbs: [get]
  # get: check that the caBundle matches etcd-guard's certificate.
  # list, watch, patch: correct the caBundle as soon as it changes.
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
