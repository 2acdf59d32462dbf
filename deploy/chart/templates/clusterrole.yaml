{{- /* Made by `npm run chart` of deploy/webhook: change that. */}}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: etcd-guard
  labels:
    {{- include "etcd-guard.labels" . | nindent 4 }}
  {{- with include "etcd-guard.annotations" (list . "ClusterRole") }}
  annotations:
    {{- . | nindent 4 }}
  {{- end }}
rules:
  - apiGroups:
      - etcd-guard.io
    resources:
      - etcdguards
    verbs:
      - get
      - list
      - watch
  - apiGroups:
      - etcd-guard.io
    resources:
      - etcdguards/status
    verbs:
      - update
  - apiGroups:
      - etcd-guard.io
    resources:
      - exclusivelocks
    verbs:
      - get
      - list
      - watch
  - apiGroups:
      - etcd-guard.io
    resources:
      - exclusivelocks/status
    verbs:
      - update
  - apiGroups:
      - ''
    resources:
      - pods
    verbs:
      - get
      - list
      - watch
  - apiGroups:
      - ''
    resources:
      - nodes
    verbs:
      - get
      - list
  - apiGroups:
      - apps
    resources:
      - statefulsets
    verbs:
      - get
  - apiGroups:
      - ''
    resources:
      - services
    verbs:
      - get
  - apiGroups:
      - ''
    resources:
      - persistentvolumeclaims
    verbs:
      - get
      - list
  - apiGroups:
      - ''
    resources:
      - namespaces
    verbs:
      - get
      - list
      - watch
  - apiGroups:
      - authorization.k8s.io
    resources:
      - subjectaccessreviews
    verbs:
      - create
  - apiGroups:
      - ''
    resources:
      - events
    verbs:
      - create
      - patch
      - list
{{- if .Values.autoProtect.enabled }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: etcd-guard-auto-protect
  labels:
    {{- include "etcd-guard.labels" . | nindent 4 }}
  {{- with include "etcd-guard.annotations" (list . "ClusterRole") }}
  annotations:
    {{- . | nindent 4 }}
  {{- end }}
rules:
  - apiGroups:
      - etcd-guard.io
    resources:
      - etcdguards
    verbs:
      - create
      - patch
      - delete
  - apiGroups:
      - apps
    resources:
      - statefulsets
    verbs:
      - list
      - watch
  - apiGroups:
      - ''
    resources:
      - services
    verbs:
      - list
      - watch
  - apiGroups:
      - ''
    resources:
      - configmaps
    verbs:
      - get
  - apiGroups:
      - ''
    resources:
      - namespaces
    verbs:
      - patch
{{- end }}
{{- if .Values.autoProtect.secrets }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: etcd-guard-auto-protect-secrets
  labels:
    {{- include "etcd-guard.labels" . | nindent 4 }}
  {{- with include "etcd-guard.annotations" (list . "ClusterRole") }}
  annotations:
    {{- . | nindent 4 }}
  {{- end }}
rules:
  - apiGroups:
      - ''
    resources:
      - secrets
    verbs:
      - get
      - list
{{- end }}
{{- if not (or (eq .Values.certificate.source "secret") (eq .Values.certificate.source "cert-manager")) }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: etcd-guard-certificate
  labels:
    {{- include "etcd-guard.labels" . | nindent 4 }}
  {{- with include "etcd-guard.annotations" (list . "ClusterRole") }}
  annotations:
    {{- . | nindent 4 }}
  {{- end }}
rules:
  - apiGroups:
      - admissionregistration.k8s.io
    resourceNames:
      - etcd-guard
    resources:
      - validatingwebhookconfigurations
    verbs:
      - get
      - list
      - watch
      - patch
{{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: etcd-guard-edit
  labels:
    {{- include "etcd-guard.labels" . | nindent 4 }}
  {{- with include "etcd-guard.annotations" (list . "ClusterRole") }}
  annotations:
    {{- . | nindent 4 }}
  {{- end }}
rules:
  - apiGroups:
      - etcd-guard.io
    resources:
      - etcdguards
    verbs:
      - create
      - update
      - patch
      - delete
{{- if .Values.exclusiveLocks.enabled }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: etcd-guard-locks
  labels:
    {{- include "etcd-guard.labels" . | nindent 4 }}
  {{- with include "etcd-guard.annotations" (list . "ClusterRole") }}
  annotations:
    {{- . | nindent 4 }}
  {{- end }}
rules:
  - apiGroups:
      - etcd-guard.io
    resources:
      - exclusivelocks
    verbs:
      - get
      - list
      - watch
  - apiGroups:
      - etcd-guard.io
    resources:
      - exclusivelocks/status
    verbs:
      - update
  - apiGroups:
      - ''
    resources:
      - configmaps
      - persistentvolumeclaims
      - services
    verbs:
      - list
  - apiGroups:
      - apps
    resources:
      - deployments
      - statefulsets
    verbs:
      - get
      - list
  {{- with include "etcd-guard.lockRights" . | fromYamlArray }}
  {{- toYaml . | nindent 2 }}
  {{- end }}
{{- end }}
{{- if .Values.exclusiveLocks.enabled }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: etcd-guard-locks-webhook
  labels:
    {{- include "etcd-guard.labels" . | nindent 4 }}
  {{- with include "etcd-guard.annotations" (list . "ClusterRole") }}
  annotations:
    {{- . | nindent 4 }}
  {{- end }}
rules:
  - apiGroups:
      - admissionregistration.k8s.io
    resourceNames:
      - etcd-guard-locks
    resources:
      - validatingwebhookconfigurations
    verbs:
      - get
      - list
      - watch
      - patch
{{- end }}
{{- if .Values.injection.enabled }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: etcd-guard-injection
  labels:
    {{- include "etcd-guard.labels" . | nindent 4 }}
  {{- with include "etcd-guard.annotations" (list . "ClusterRole") }}
  annotations:
    {{- . | nindent 4 }}
  {{- end }}
rules:
  - apiGroups:
      - ''
    resources:
      - pods/status
    verbs:
      - patch
  - apiGroups:
      - ''
    resources:
      - configmaps
    verbs:
      - get
  - apiGroups:
      - admissionregistration.k8s.io
    resourceNames:
      - etcd-guard-injection
    resources:
      - mutatingwebhookconfigurations
    verbs:
      - get
      - list
      - watch
      - patch
{{- end }}
{{- if .Values.roleFloor.enabled }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: etcd-guard-role-labels
  labels:
    {{- include "etcd-guard.labels" . | nindent 4 }}
  {{- with include "etcd-guard.annotations" (list . "ClusterRole") }}
  annotations:
    {{- . | nindent 4 }}
  {{- end }}
rules:
  - apiGroups:
      - ''
    resources:
      - pods
    verbs:
      - patch
{{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: etcd-guard-view
  labels:
    rbac.authorization.k8s.io/aggregate-to-admin: 'true'
    rbac.authorization.k8s.io/aggregate-to-edit: 'true'
    rbac.authorization.k8s.io/aggregate-to-view: 'true'
    {{- include "etcd-guard.labels" . | nindent 4 }}
  {{- with include "etcd-guard.annotations" (list . "ClusterRole") }}
  annotations:
    {{- . | nindent 4 }}
  {{- end }}
rules:
  - apiGroups:
      - etcd-guard.io
    resources:
      - etcdguards
      - exclusivelocks
    verbs:
      - get
      - list
      - watch
