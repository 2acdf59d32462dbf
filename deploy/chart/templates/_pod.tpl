{{- /* The parts of the Deployment that values are merged into. */}}

{{- /* Merges a value into a default. Takes a list of the root context, the default's template, and the value. */}}
{{- define "etcd-guard.merged" -}}
{{- $merged := mergeOverwrite (include (index . 1) (first .) | fromYaml) (index . 2 | default dict) }}
{{- /* Kubernetes rejects a Recreate strategy with rollingUpdate, and a probe with two handlers. */}}
{{- if eq (get $merged "type") "Recreate" }}
{{- $merged = omit $merged "rollingUpdate" }}
{{- end }}
{{- if or $merged.exec $merged.tcpSocket $merged.grpc }}
{{- $merged = omit $merged "httpGet" }}
{{- end }}
{{- toYaml $merged }}
{{- end }}

{{- /*
A map without its null entries, at any depth. Helm removes only those that values.yaml has a default for, and Kubernetes
reads a quantity of null as 0.
*/}}
{{- define "etcd-guard.withoutNulls" -}}
{{- $kept := dict }}
{{- range $key, $value := . }}
{{- if kindIs "map" $value }}
{{- $_ := set $kept $key (include "etcd-guard.withoutNulls" $value | fromYaml) }}
{{- else if not (kindIs "invalid" $value) }}
{{- $_ := set $kept $key $value }}
{{- end }}
{{- end }}
{{- toYaml $kept }}
{{- end }}

{{- define "etcd-guard.strategy" -}}
type: RollingUpdate
rollingUpdate:
  {{- if .Values.hostNetwork.enabled }}
  # There may be no node with the ports free for an extra replica.
  maxUnavailable: 1
  maxSurge: 0
  {{- else }}
  # A new replica is ready before an old one stops, so an upgrade causes no downtime.
  maxUnavailable: 0
  maxSurge: 1
  {{- end }}
{{- end }}

{{- /* The image runs only on Linux, and many clusters don't taint their Windows nodes. */}}
{{- define "etcd-guard.nodeSelector" -}}
kubernetes.io/os: linux
{{- end }}

{{- define "etcd-guard.podSecurityContext" -}}
runAsNonRoot: {{ not .Values.controlPlane.enabled }}
{{- /* OpenShift assigns ids to each namespace, and rejects pods that request others. */}}
{{- if not .Values.openshift.enabled }}
runAsUser: {{ .Values.controlPlane.enabled | ternary 0 65532 }}
runAsGroup: {{ .Values.controlPlane.enabled | ternary 0 65532 }}
{{- end }}
{{- if .Values.controlPlane.enabled }}
# With SELinux, a container needs this type to read the node's files.
seLinuxOptions:
  type: spc_t
{{- end }}
seccompProfile:
  type: RuntimeDefault
{{- end }}

{{- define "etcd-guard.containerSecurityContext" -}}
allowPrivilegeEscalation: false
readOnlyRootFilesystem: true
capabilities:
  drop: [ALL]
{{- end }}

{{- /*
Tolerates slow responses, because deletions are denied while no replica is ready. Shutdown does not depend on this
probe: Kubernetes removes a terminating pod from the endpoints during --shutdown-delay.
*/}}
{{- define "etcd-guard.readinessProbe" -}}
httpGet:
  path: /readyz
  port: metrics
  {{- if .Values.metricsAuth.enabled }}
  scheme: HTTPS
  {{- end }}
periodSeconds: 2
timeoutSeconds: 3
failureThreshold: 3
{{- end }}

{{- define "etcd-guard.livenessProbe" -}}
httpGet:
  path: /healthz
  port: metrics
  {{- if .Values.metricsAuth.enabled }}
  scheme: HTTPS
  {{- end }}
periodSeconds: 10
timeoutSeconds: 5
failureThreshold: 6
{{- end }}
