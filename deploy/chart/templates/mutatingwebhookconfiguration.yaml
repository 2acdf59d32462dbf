{{- /* Made by `npm run chart` of deploy/webhook: change that. */}}
{{- if .Values.injection.enabled }}
---
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingWebhookConfiguration
metadata:
  name: etcd-guard-injection
  labels:
    app.kubernetes.io/name: etcd-guard
    {{- include "etcd-guard.labels" . | nindent 4 }}
  {{- with include "etcd-guard.annotations" (list . "MutatingWebhookConfiguration") }}
  annotations:
    {{- . | nindent 4 }}
  {{- end }}
webhooks:
  - name: inject.etcd-guard.io
    admissionReviewVersions:
      - v1
    clientConfig:
      service:
        name: etcd-guard
        namespace: etcd-guard
        path: /mutate
        port: 443
      {{- include "etcd-guard.caBundle" . | nindent 6 }}
    {{- if eq .Values.mode "audit" }}
    failurePolicy: Ignore
    {{- else }}
    failurePolicy: Ignore
    {{- end }}
    matchPolicy: Equivalent
    namespaceSelector:
      matchExpressions:
        {{- include "etcd-guard.protected" . | nindent 8 }}
        - key: kubernetes.io/metadata.name
          operator: NotIn
          values:
            - etcd-guard
    objectSelector:
      matchLabels:
        etcd-guard.io/inject: enabled
    reinvocationPolicy: IfNeeded
    rules:
      - apiGroups:
          - ''
        apiVersions:
          - v1
        operations:
          - CREATE
        resources:
          - pods
        scope: Namespaced
    sideEffects: None
    timeoutSeconds: 5
{{- end }}
