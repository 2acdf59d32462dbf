{{- if .Values.roleFloor.enabled }}
# The permission that role labels need in addition to ../../20-rbac.yaml. RBAC can't restrict it to labels or to
# protected pods.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: etcd-guard-role-labels
  {{- include "etcd-guard.metadata" . | nindent 2 }}
rules:
  # patch: set the label etcd-guard.io/role on the members' pods.
  - apiGroups: ['']
    resources: [pods]
    verbs: [patch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: etcd-guard-role-labels
  {{- include "etcd-guard.metadata" . | nindent 2 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: etcd-guard-role-labels
subjects:
  - kind: ServiceAccount
    name: etcd-guard
    namespace: etcd-guard
{{- end }}
