{{- /* This template renders no object. It stops an installation that would hang, or be in two modes. */}}

{{- /* The replicas and the webhook configurations would be in different modes. */}}
{{- range .Values.extraArgs }}
{{- if regexMatch "^--mode(=|$)" . }}
{{- fail "extraArgs must not contain --mode, which changes neither the failure policies nor the admission policies. Set the value mode instead." }}
{{- end }}
{{- end }}

{{- /* Without a control-plane node, etcd-guard's pods would stay Pending. */}}
{{- if and .Values.controlPlane.enabled (not (.Values.affinity | default dict).nodeAffinity) }}
{{- $nodes := (lookup "v1" "Node" "" "").items }}
{{- $isFound := false }}
{{- range $nodes }}
{{- $isFound = or $isFound (hasKey (.metadata.labels | default dict) "node-role.kubernetes.io/control-plane") }}
{{- end }}
{{- if and $nodes (not $isFound) }}
{{- fail "controlPlane.enabled: no node of this cluster has the label node-role.kubernetes.io/control-plane, so there is no control-plane etcd to protect. Leave this value off if a provider manages your control plane." }}
{{- end }}
{{- end }}
