{{- /* Webhook rules for exclusiveLocks.resources, whose entries have the form RESOURCE.GROUP. */}}
{{- define "etcd-guard.lockRules" -}}
{{- range .Values.exclusiveLocks.resources }}
{{- $named := splitn "." 2 . }}
- apiGroups: [{{ $named._1 | default "" | quote }}]
  apiVersions: ['*']
  operations: [CREATE, UPDATE, DELETE]
  resources: [{{ $named._0 }}, {{ $named._0 }}/scale]
  scope: Namespaced
{{- end }}
{{- end -}}

{{- /* Permissions to count those resources and read their labels. Secrets are omitted, because listing reveals their data. */}}
{{- define "etcd-guard.lockRights" -}}
{{- range without (.Values.exclusiveLocks.resources | default list) "secrets" }}
{{- $named := splitn "." 2 . }}
- apiGroups: [{{ $named._1 | default "" | quote }}]
  resources: [{{ $named._0 }}]
  verbs: [get, list]
{{- end }}
{{- end -}}
