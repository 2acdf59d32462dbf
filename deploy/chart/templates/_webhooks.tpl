{{- /* How the API server calls a webhook. Takes a list of the root context and the path. */}}
{{- define "etcd-guard.clientConfig" -}}
{{- $certificate := (first .).Values.certificate -}}
admissionReviewVersions: [v1]
clientConfig:
  service:
    name: etcd-guard
    namespace: etcd-guard
    path: {{ last . }}
    port: 443
  {{- /* Otherwise omitted, so that an upgrade keeps the caBundle that etcd-guard or cert-manager wrote. */}}
  {{- if and (eq $certificate.source "secret") $certificate.caBundle }}
  caBundle: {{ b64enc $certificate.caBundle }}
  {{- end }}
{{- end }}

{{- /* The field `annotations` of a webhook configuration. */}}
{{- define "etcd-guard.webhookAnnotations" -}}
{{- $own := dict }}
{{- if eq .Values.certificate.source "cert-manager" }}
{{- $own = dict "cert-manager.io/inject-ca-from" "etcd-guard/etcd-guard" }}
{{- end }}
{{- include "etcd-guard.annotations" (list . $own) }}
{{- end }}

{{- /* Selects the namespaces that users or auto-protect have labelled, but never etcd-guard's own. */}}
{{- define "etcd-guard.protectedNamespaces" -}}
namespaceSelector:
  matchExpressions:
    - key: etcd-guard.io/protect
      operator: In
      values: [enabled, auto]
    - key: kubernetes.io/metadata.name
      operator: NotIn
      values: [etcd-guard]
{{- end }}

{{- /*
A review of pods. Takes a list of the root context and the condition that selects this webhook's half of the requests.
An allowed request writes a reservation to the EtcdGuard's status, and a dry run writes nothing. There is no
objectSelector, because it would be matched against the Eviction, which has no labels.
*/}}
{{- define "etcd-guard.podWebhook" -}}
{{- $root := first . -}}
{{ include "etcd-guard.clientConfig" (list $root "/validate") }}
matchPolicy: Equivalent
sideEffects: NoneOnDryRun
timeoutSeconds: {{ $root.Values.webhook.timeoutSeconds }}
rules:
  - apiGroups: ['']
    apiVersions: [v1]
    operations: [DELETE]
    resources: [pods]
    scope: Namespaced
  {{- /* Evictions need their own rule, because the API server calls no webhook for the deletion that follows one. */}}
  - apiGroups: ['']
    apiVersions: [v1]
    operations: [CREATE]
    resources: [pods/eviction]
    scope: Namespaced
  {{- if $root.Values.restarts.enabled }}
  - apiGroups: ['']
    apiVersions: [v1]
    operations: [UPDATE]
    resources: [pods, pods/resize]
    scope: Namespaced
  {{- end }}
matchConditions:
  {{- include "etcd-guard.condition" (list "not-terminating-already" "etcd-guard.cel.notTerminating") | nindent 2 }}
  {{- if include "etcd-guard.etcdOnly" $root }}
  {{- include "etcd-guard.condition" (list "looks-like-etcd" "etcd-guard.cel.podLooksLikeEtcd") | nindent 2 }}
  {{- include "etcd-guard.condition" (list "of-no-job" "etcd-guard.cel.ofNoJob") | nindent 2 }}
  {{- end }}
  {{- last . | nindent 2 }}
  {{- if $root.Values.hibernation.enabled }}
  {{- include "etcd-guard.condition" (list "not-ended-and-collected" "etcd-guard.cel.notEndedAndCollected") | nindent 2 }}
  {{- end }}
  {{- if $root.Values.restarts.enabled }}
  {{- include "etcd-guard.condition" (list "may-end-or-restart" "etcd-guard.cel.mayEndOrRestart") | nindent 2 }}
  {{- end }}
{{- end }}

{{- /* A review of StatefulSet changes. A denial creates an Event, except in a dry run. */}}
{{- define "etcd-guard.statefulSetWebhook" -}}
{{ include "etcd-guard.clientConfig" (list . "/statefulsets") }}
matchPolicy: Equivalent
sideEffects: NoneOnDryRun
timeoutSeconds: 5
rules:
  - apiGroups: [apps]
    apiVersions: [v1]
    operations: [UPDATE, DELETE]
    resources: [statefulsets]
    scope: Namespaced
  - apiGroups: [apps]
    apiVersions: [v1]
    operations: [UPDATE]
    resources: [statefulsets/scale]
    scope: Namespaced
matchConditions:
  {{- include "etcd-guard.condition" (list "takes-pods" "etcd-guard.cel.takesPods") | nindent 2 }}
  {{- if include "etcd-guard.etcdOnly" . }}
  {{- include "etcd-guard.condition" (list "looks-like-etcd" "etcd-guard.cel.templateLooksLikeEtcd") | nindent 2 }}
  {{- end }}
{{- end }}

{{- /* A review of PVC deletions. It writes a reservation, as a review of a pod does. */}}
{{- define "etcd-guard.claimWebhook" -}}
{{ include "etcd-guard.clientConfig" (list . "/claims") }}
matchPolicy: Equivalent
sideEffects: NoneOnDryRun
timeoutSeconds: {{ .Values.webhook.timeoutSeconds }}
rules:
  - apiGroups: ['']
    apiVersions: [v1]
    operations: [DELETE]
    resources: [persistentvolumeclaims]
    scope: Namespaced
{{- end }}

{{- /* Not empty if the API server sends only the pods that look like etcd. Only `false` turns that off. */}}
{{- define "etcd-guard.etcdOnly" -}}
{{- if ne (toString .Values.webhook.etcdOnly) "false" }}true{{ end }}
{{- end }}
