{{- /* Made by `npm run chart` of deploy/webhook: change that. */}}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: etcd-guard
  labels:
    {{- include "etcd-guard.labels" . | nindent 4 }}
  {{- with include "etcd-guard.annotations" (list . "ClusterRoleBinding") }}
  annotations:
    {{- . | nindent 4 }}
  {{- end }}
roleRef:
  name: etcd-guard
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
subjects:
  - name: etcd-guard
    kind: ServiceAccount
    namespace: etcd-guard
{{- if .Values.autoProtect.enabled }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: etcd-guard-auto-protect
  labels:
    {{- include "etcd-guard.labels" . | nindent 4 }}
  {{- with include "etcd-guard.annotations" (list . "ClusterRoleBinding") }}
  annotations:
    {{- . | nindent 4 }}
  {{- end }}
roleRef:
  name: etcd-guard-auto-protect
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
subjects:
  - name: etcd-guard
    kind: ServiceAccount
    namespace: etcd-guard
{{- end }}
{{- if .Values.autoProtect.secrets }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: etcd-guard-auto-protect-secrets
  labels:
    {{- include "etcd-guard.labels" . | nindent 4 }}
  {{- with include "etcd-guard.annotations" (list . "ClusterRoleBinding") }}
  annotations:
    {{- . | nindent 4 }}
  {{- end }}
roleRef:
  name: etcd-guard-auto-protect-secrets
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
subjects:
  - name: etcd-guard
    kind: ServiceAccount
    namespace: etcd-guard
{{- end }}
{{- if not (or (eq .Values.certificate.source "secret") (eq .Values.certificate.source "cert-manager")) }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: etcd-guard-certificate
  labels:
    {{- include "etcd-guard.labels" . | nindent 4 }}
  {{- with include "etcd-guard.annotations" (list . "ClusterRoleBinding") }}
  annotations:
    {{- . | nindent 4 }}
  {{- end }}
roleRef:
  name: etcd-guard-certificate
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
subjects:
  - name: etcd-guard
    kind: ServiceAccount
    namespace: etcd-guard
{{- end }}
{{- if .Values.exclusiveLocks.enabled }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: etcd-guard-locks
  labels:
    {{- include "etcd-guard.labels" . | nindent 4 }}
  {{- with include "etcd-guard.annotations" (list . "ClusterRoleBinding") }}
  annotations:
    {{- . | nindent 4 }}
  {{- end }}
roleRef:
  name: etcd-guard-locks
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
subjects:
  - name: etcd-guard
    kind: ServiceAccount
    namespace: etcd-guard
{{- end }}
{{- if .Values.exclusiveLocks.enabled }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: etcd-guard-locks-webhook
  labels:
    {{- include "etcd-guard.labels" . | nindent 4 }}
  {{- with include "etcd-guard.annotations" (list . "ClusterRoleBinding") }}
  annotations:
    {{- . | nindent 4 }}
  {{- end }}
roleRef:
  name: etcd-guard-locks-webhook
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
subjects:
  - name: etcd-guard
    kind: ServiceAccount
    namespace: etcd-guard
{{- end }}
{{- if .Values.injection.enabled }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: etcd-guard-injection
  labels:
    {{- include "etcd-guard.labels" . | nindent 4 }}
  {{- with include "etcd-guard.annotations" (list . "ClusterRoleBinding") }}
  annotations:
    {{- . | nindent 4 }}
  {{- end }}
roleRef:
  name: etcd-guard-injection
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
subjects:
  - name: etcd-guard
    kind: ServiceAccount
    namespace: etcd-guard
{{- end }}
{{- if .Values.roleFloor.enabled }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: etcd-guard-role-labels
  labels:
    {{- include "etcd-guard.labels" . | nindent 4 }}
  {{- with include "etcd-guard.annotations" (list . "ClusterRoleBinding") }}
  annotations:
    {{- . | nindent 4 }}
  {{- end }}
roleRef:
  name: etcd-guard-role-labels
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
subjects:
  - name: etcd-guard
    kind: ServiceAccount
    namespace: etcd-guard
{{- end }}
