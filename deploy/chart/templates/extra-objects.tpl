{{- /* Not a .yaml file, since `npm run chart` replaces all of those. */}}
{{- range .Values.extraObjects }}
---
{{ tpl (kindIs "string" . | ternary . (toYaml .)) $ }}
{{- end }}
