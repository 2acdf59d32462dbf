{{- define "etcd-guard.image" -}}
{{- with .Values.image -}}
{{ .repository }}{{ if .digest }}@{{ .digest }}{{ else }}:{{ .tag | default $.Chart.AppVersion }}{{ end }}
{{- end }}
{{- end }}

{{- /* The labels that every object has. commonLabels can replace them. */}}
{{- define "etcd-guard.labels" -}}
{{- $chart := printf "%s-%s" .Chart.Name .Chart.Version | replace "+" "_" }}
{{- $own := dict "helm.sh/chart" $chart "app.kubernetes.io/managed-by" .Release.Service }}
{{- include "etcd-guard.withDefaults" (list .Values.commonLabels $own) }}
{{- end }}

{{- /* The same, for an object with more labels than its name. Takes a list of the root context and those labels. */}}
{{- define "etcd-guard.labelsWith" -}}
{{- include "etcd-guard.withDefaults" (list (include "etcd-guard.labels" (first .) | fromYaml) (last .)) }}
{{- end }}

{{- /* Labels or annotations with each key once. Takes a list of the map, and of the defaults for the keys that it lacks. */}}
{{- define "etcd-guard.withDefaults" -}}
{{- $all := deepCopy (last .) }}
{{- range $key, $value := first . }}{{ $_ := set $all $key $value }}{{ end }}
{{- toYaml $all }}
{{- end }}

{{- /* The field `annotations`, if there are any. Takes a list of the root context and, optionally, the object's own. */}}
{{- define "etcd-guard.annotations" -}}
{{- with merge dict (rest . | first | default dict) ((first .).Values.commonAnnotations | default dict) -}}
annotations:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- end }}

{{- /* The labels and annotations of an object that has none of its own. */}}
{{- define "etcd-guard.metadata" -}}
labels:
  {{- include "etcd-guard.labels" . | nindent 2 }}
{{ include "etcd-guard.annotations" (list .) }}
{{- end }}

{{- /* The object in a file of the chart. Takes a list of the root context, the file, and the object's own annotations. */}}
{{- define "etcd-guard.fromFile" -}}
{{- $root := first . }}
{{- $object := $root.Files.Get (index . 1) | fromYaml }}
{{- $labels := dict "labels" (include "etcd-guard.labels" $root | fromYaml) }}
{{- $annotations := include "etcd-guard.annotations" (list $root (index . 2)) | fromYaml }}
{{- $_ := merge $object.metadata $labels $annotations }}
{{- toYaml $object }}
{{- end }}
