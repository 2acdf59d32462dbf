{{- /* The CRDs, the alerts and the dashboard are generated. `npm run chart` copies them into the directory `files`. */}}
{{- if .Values.crds.enabled }}
{{- $keep := .Values.crds.keep | ternary (dict "helm.sh/resource-policy" "keep") dict }}
---
{{ include "etcd-guard.fromFile" (list . "files/etcdguard-crd.yaml" $keep) }}
{{- if .Values.exclusiveLocks.enabled }}
---
{{ include "etcd-guard.fromFile" (list . "files/exclusivelock-crd.yaml" $keep) }}
{{- end }}
{{- end }}

{{- /* A trial must page nobody, and the alerts describe denials that audit mode never makes. */}}
{{- if and .Values.monitoring.enabled (ne .Values.mode "audit") }}
---
{{ include "etcd-guard.fromFile" (list . "files/prometheus-rule.yaml" dict) }}
{{- end }}

{{- if .Values.dashboard.enabled }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: etcd-guard-dashboard
  namespace: etcd-guard
  labels:
    app.kubernetes.io/name: etcd-guard
    {{- include "etcd-guard.labelsWith" (list . (dict "grafana_dashboard" "1")) | nindent 4 }}
  {{- include "etcd-guard.annotations" (list .) | nindent 2 }}
data:
  etcd-guard.json: {{ .Files.Get "files/dashboard.json" | quote }}
{{- end }}
