{{- if .Values.exclusiveLocks.enabled }}
# The permissions that ExclusiveLocks need.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: etcd-guard-locks
  {{- include "etcd-guard.metadata" . | nindent 2 }}
rules:
  # list: find the locks of a namespace, for each change in it. Without this permission, all those changes are denied.
  # get, watch: keep the status of locks up to date.
  - apiGroups: [etcd-guard.io]
    resources: [exclusivelocks]
    verbs: [get, list, watch]
  - apiGroups: [etcd-guard.io]
    resources: [exclusivelocks/status]
    verbs: [update]
  # list: count the objects that a lock selects, for MATCHED in `kubectl get exclusivelocks`. etcd-guard requests only
  # their metadata, and no decision depends on the count.
  # Secrets are omitted, because the permission to list them also reveals their data. They are still locked, because an
  # admission request contains the object. The lock's condition Counted reports that they are not counted.
  - apiGroups: ['']
    resources: [configmaps, persistentvolumeclaims, services]
    verbs: [list]
  # get: read the labels of a scaled object, because the admission request contains only the number of replicas.
  - apiGroups: [apps]
    resources: [deployments, statefulsets]
    verbs: [get, list]
  {{- range without (.Values.exclusiveLocks.resources | default list) "secrets" }}
  {{- $resourceAndGroup := splitn "." 2 . }}
  - apiGroups: [{{ $resourceAndGroup._1 | default "" | quote }}]
    resources: [{{ $resourceAndGroup._0 }}]
    verbs: [get, list]
  {{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: etcd-guard-locks
  {{- include "etcd-guard.metadata" . | nindent 2 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: etcd-guard-locks
subjects:
  - kind: ServiceAccount
    name: etcd-guard
    namespace: etcd-guard
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: etcd-guard-locks-webhook
  {{- include "etcd-guard.metadata" . | nindent 2 }}
rules:
  # get: check that the caBundle matches etcd-guard's certificate, and read the webhook's rules for the status of locks.
  # list, watch, patch: correct the caBundle as soon as it changes.
  - apiGroups: [admissionregistration.k8s.io]
    resources: [validatingwebhookconfigurations]
    resourceNames: [etcd-guard-locks]
    verbs: [get, list, watch, patch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: etcd-guard-locks-webhook
  {{- include "etcd-guard.metadata" . | nindent 2 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: etcd-guard-locks-webhook
subjects:
  - kind: ServiceAccount
    name: etcd-guard
    namespace: etcd-guard
{{- end }}
