{{- /* Made by `npm run chart` of deploy/webhook: change that. */}}
{{- if dig "enabled" true (.Values.podDisruptionBudget | default dict) }}
---
{{- if include "etcd-guard.legacy" . }}
apiVersion: policy/v1beta1
{{- else }}
apiVersion: policy/v1
{{- end }}
kind: PodDisruptionBudget
metadata:
  name: etcd-guard
  namespace: etcd-guard
  labels:
    {{- include "etcd-guard.labels" . | nindent 4 }}
  {{- with include "etcd-guard.annotations" (list . "PodDisruptionBudget") }}
  annotations:
    {{- . | nindent 4 }}
  {{- end }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: etcd-guard
  {{- if not (include "etcd-guard.legacy" .) }}
  unhealthyPodEvictionPolicy: AlwaysAllow
  {{- end }}
{{- end }}
