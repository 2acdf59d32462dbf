{{- if .Values.autoProtect.secrets }}
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: etcd-guard-auto-protect-secrets
  {{- include "etcd-guard.metadata" . | nindent 2 }}
rules:
  # get: read the certificates and passwords that EtcdGuards name.
  # list: search an etcd cluster's namespace for a client certificate that the cluster accepts.
  - apiGroups: ['']
    resources: [secrets]
    verbs: [get, list]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: etcd-guard-auto-protect-secrets
  {{- include "etcd-guard.metadata" . | nindent 2 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: etcd-guard-auto-protect-secrets
subjects:
  - kind: ServiceAccount
    name: etcd-guard
    namespace: etcd-guard
{{- end }}
