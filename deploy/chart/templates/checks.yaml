{{- /* This template renders no object. It stops an installation that would hang, or end a protection unnoticed. */}}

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

{{- /*
This upgrade turns etcdOnly on, so the API server would begin to skip the deletions of protected pods that don't look like
etcd. Without a cluster, lookup finds no webhooks.
*/}}
{{- $isEveryPodChecked := false }}
{{- range (lookup "admissionregistration.k8s.io/v1" "ValidatingWebhookConfiguration" "" "etcd-guard").webhooks }}
{{- if eq .name "pods.etcd-guard.io" }}
{{- $isEveryPodChecked = true }}
{{- range .matchConditions }}{{ if eq .name "looks-like-etcd" }}{{ $isEveryPodChecked = false }}{{ end }}{{ end }}
{{- end }}
{{- end }}
{{- if and $isEveryPodChecked (include "etcd-guard.etcdOnly" .) (ne .Values.mode "audit") (.Capabilities.APIVersions.Has "etcd-guard.io/v1alpha1/EtcdGuard") }}
{{- $commands := list }}
{{- range (lookup "etcd-guard.io/v1alpha1" "EtcdGuard" "" "").items }}
{{- $label := lookup "v1" "Namespace" "" .metadata.namespace | dig "metadata" "labels" "etcd-guard.io/protect" "" }}
{{- if has $label (list "enabled" "auto") }}
{{- with include "etcd-guard.podsWithoutSign" . }}
{{- $commands = append $commands (printf "kubectl label pod %s etcd-guard.io/runs=etcd" .) }}
{{- end }}
{{- end }}
{{- end }}
{{- if $commands }}
{{- fail (printf "Some pods that an EtcdGuard protects don't look like etcd, so the API server would not ask etcd-guard before it deletes them. Either set webhook.etcdOnly=false, or add the label etcd-guard.io/runs=etcd to their pod template and run:\n%s\n" (join "\n" $commands)) }}
{{- end }}
{{- end }}

{{- /* The members of an EtcdGuard that don't look like etcd, as arguments of kubectl. Empty if there are none. */}}
{{- define "etcd-guard.podsWithoutSign" }}
{{- $namespace := .metadata.namespace }}
{{- $names := list }}
{{- /* A label in the selector is a sign of every pod, which saves looking them up. */}}
{{- if not (dig "spec" "selector" "matchLabels" dict . | values | join " " | contains "etcd") }}
{{- /* status.members is empty while etcd-guard can't query etcd, but the records of the volumes stay. */}}
{{- range concat (dig "status" "members" list .) (dig "status" "volumes" dict . | values) }}
{{- with lookup "v1" "Pod" $namespace (.pod | default "-") }}
{{- if not (include "etcd-guard.hasSignOfEtcd" .) }}
{{- $names = append $names .metadata.name }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
{{- if $names }}-n {{ $namespace }} {{ uniq $names | sortAlpha | join " " }}{{ end }}
{{- end }}

{{- /* Not empty if the pod passes the test etcd-guard.cel.hasSignOfEtcd in _conditions.tpl. */}}
{{- define "etcd-guard.hasSignOfEtcd" }}
{{- $names := values (.metadata.labels | default dict) }}
{{- $containers := .spec.containers }}
{{- range .spec.initContainers }}
{{- if eq (toString .restartPolicy) "Always" }}{{ $containers = append $containers . }}{{ end }}
{{- end }}
{{- range $containers }}
{{- $names = concat $names (list .name .image) }}
{{- range concat (.command | default list) (.args | default list) }}
{{- if regexMatch "etcd($|[ \n])|ETCD_|client-url|peer-urls" . }}true{{ end }}
{{- end }}
{{- range .env }}{{ if hasPrefix "ETCD_" .name }}true{{ end }}{{ end }}
{{- range .ports }}{{ if has (int .containerPort) (list 2379 2380) }}true{{ end }}{{ end }}
{{- end }}
{{- if join " " $names | contains "etcd" }}true{{ end }}
{{- end }}
