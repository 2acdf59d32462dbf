{{- define "etcd-guard.image" -}}
{{- with .Values.image -}}
{{ .repository }}{{ if .digest }}@{{ .digest }}{{ else }}:{{ .tag | default $.Chart.AppVersion }}{{ end }}
{{- end -}}
{{- end -}}

{{- define "etcd-guard.labels" -}}
helm.sh/chart: {{ printf "%s-%s" .Chart.Name .Chart.Version | replace "+" "_" }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
{{- with .Values.commonLabels }}
{{ toYaml . }}
{{- end }}
{{- end -}}

{{- /* The annotations of an object. Takes a list of the root context and the object's kind. */}}
{{- define "etcd-guard.annotations" -}}
{{- $ := index . 0 }}
{{- $kind := index . 1 }}
{{- $own := dict }}
{{- if and (eq $kind "CustomResourceDefinition") $.Values.crds.keep }}
{{- $_ := set $own "helm.sh/resource-policy" "keep" }}
{{- end }}
{{- if and (hasSuffix "WebhookConfiguration" $kind) (eq $.Values.certificate.source "cert-manager") }}
{{- $_ := set $own "cert-manager.io/inject-ca-from" "etcd-guard/etcd-guard" }}
{{- end }}
{{- $byKind := dict "Deployment" $.Values.deploymentAnnotations "Service" $.Values.serviceAnnotations "ServiceAccount" $.Values.serviceAccountAnnotations }}
{{- with merge $own (get $byKind $kind | default dict) $.Values.commonAnnotations }}
{{- toYaml . }}
{{- end }}
{{- end -}}

{{- /* Omitted unless the value is set, so that an upgrade keeps the caBundle that etcd-guard or cert-manager wrote. */}}
{{- define "etcd-guard.caBundle" -}}
{{- if and (eq .Values.certificate.source "secret") .Values.certificate.caBundle -}}
caBundle: {{ b64enc .Values.certificate.caBundle }}
{{- end }}
{{- end -}}

{{- /* The value namespaceSelector as matchExpressions, so that a webhook can add its own expression. */}}
{{- define "etcd-guard.protected" -}}
{{- range $key, $value := .Values.namespaceSelector.matchLabels }}
- key: {{ $key }}
  operator: In
  values: [{{ $value | quote }}]
{{- end }}
{{- with .Values.namespaceSelector.matchExpressions }}
{{ toYaml . }}
{{- end }}
{{- end -}}

{{- /* The value namespaceSelector in CEL, for the admission policy of deletion protection. */}}
{{- define "etcd-guard.isSelected" -}}
{{- $all := list }}
{{- range include "etcd-guard.protected" . | fromYamlArray }}
{{- $test := printf "'%s' in variables.labels" .key }}
{{- if .values }}
{{- $test = printf "%s && variables.labels['%s'] in ['%s']" $test .key (join "', '" .values) }}
{{- end }}
{{- $all = append $all (printf (has .operator (list "In" "Exists") | ternary "(%s)" "!(%s)") $test) }}
{{- end }}
{{- join " && " $all | default "true" }}
{{- end -}}

{{- /* True before Kubernetes 1.25, where the chart uses policy/v1beta1 and CRDs without CEL rules. */}}
{{- define "etcd-guard.legacy" -}}
{{- if semverCompare "<1.25.0-0" .Capabilities.KubeVersion.Version }}true{{ end }}
{{- end -}}

{{- /* True if the webhooks get match conditions, which are stable since Kubernetes 1.30. */}}
{{- define "etcd-guard.matchConditions" -}}
{{- $enabled := .Values.matchConditions.enabled }}
{{- if kindIs "invalid" $enabled }}
{{- $enabled = semverCompare ">=1.30.0-0" .Capabilities.KubeVersion.Version }}
{{- end }}
{{- if $enabled }}true{{ end }}
{{- end -}}

{{- /* True if the webhook is called only for pods that look like etcd. Off by default if a pod could lose its protection. */}}
{{- define "etcd-guard.etcdOnly" -}}
{{- $enabled := .Values.webhook.etcdOnly }}
{{- if kindIs "invalid" $enabled }}
{{- $enabled = and (include "etcd-guard.matchConditions" .) (not (include "etcd-guard.hidden" .)) (not (include "etcd-guard.unseen" .)) }}
{{- end }}
{{- if $enabled }}true{{ end }}
{{- end -}}

{{- /* True if the cluster has the EtcdGuard CRD but lookup does not work, as in Argo CD. Protected pods can't be checked then. */}}
{{- define "etcd-guard.unseen" -}}
{{- if and (.Capabilities.APIVersions.Has "etcd-guard.io/v1alpha1/EtcdGuard") (not (lookup "v1" "Namespace" "" "kube-system")) }}true{{ end }}
{{- end -}}

{{- /* Lists the protected pods that don't look like etcd. Skips EtcdGuards that select by a label value containing "etcd". */}}
{{- define "etcd-guard.hidden" -}}
{{- if .Capabilities.APIVersions.Has "etcd-guard.io/v1alpha1/EtcdGuard" }}
{{- range (lookup "etcd-guard.io/v1alpha1" "EtcdGuard" "" "").items }}
{{- $guard := . }}
{{- if not (contains "etcd" (join " " (values (.spec.selector.matchLabels | default dict)))) }}
{{- range (.status | default dict).members }}
{{- with lookup "v1" "Pod" $guard.metadata.namespace (.pod | default "-") }}
{{- $signs := values (.metadata.labels | default dict) }}
{{- range .spec.containers }}
{{- $signs = concat $signs (list .name .image) }}
{{- range .ports }}
{{- $signs = append $signs (get (dict "2379" "etcd" "2380" "etcd") (toString .containerPort)) }}
{{- end }}
{{- end }}
{{- if not (contains "etcd" (join " " $signs)) }} {{ .metadata.namespace }}/{{ .metadata.name }}{{ end }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
{{- end -}}

{{- /* Merges a value into a map of the manifests, which is given as YAML. The value wins. */}}
{{- define "etcd-guard.override" -}}
{{- $merged := mergeOverwrite (fromYaml (index . 0)) (index . 1 | default dict) }}
{{- /* Kubernetes rejects a Recreate strategy with rollingUpdate, and a probe with two handlers. */}}
{{- if eq (get $merged "type") "Recreate" }}
{{- $merged = omit $merged "rollingUpdate" }}
{{- end }}
{{- if or $merged.exec $merged.tcpSocket $merged.grpc }}
{{- $merged = omit $merged "httpGet" }}
{{- end }}
{{- toYaml $merged }}
{{- end -}}
