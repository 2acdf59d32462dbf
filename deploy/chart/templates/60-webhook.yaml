{{- /*
A failurePolicy applies to a whole webhook, so each webhook for pods and PVCs has a second half, other-*. Its condition
is the negation of the first half's, so that each request is reviewed once. The components of deploy/webhook find the
first eleven webhooks by their position.
*/}}
{{- $isAudit := eq .Values.mode "audit" }}
{{- $manual := $isAudit | ternary "Ignore" .Values.webhook.failurePolicy }}
{{- $auto := $isAudit | ternary "Ignore" .Values.autoProtect.failurePolicy }}
{{- $evictsByBudget := eq .Values.webhook.evictionFailurePolicy "Ignore" }}

{{- $healing := include "etcd-guard.condition" (list "healing" "etcd-guard.cel.healing") }}
{{- $notHealing := include "etcd-guard.negatedCondition" (list "not-healing" "etcd-guard.cel.healing") }}
{{- $etcdPod := include "etcd-guard.condition" (list "waits-for-guard" "etcd-guard.cel.podWaitsForGuard") }}
{{- $otherPod := include "etcd-guard.negatedCondition" (list "need-not-wait-for-guard" "etcd-guard.cel.podWaitsForGuard") }}
{{- $etcdClaim := include "etcd-guard.condition" (list "waits-for-guard" "etcd-guard.cel.claimWaitsForGuard") }}
{{- $otherClaim := include "etcd-guard.negatedCondition" (list "need-not-wait-for-guard" "etcd-guard.cel.claimWaitsForGuard") }}
# While etcd-guard is down, etcd's pods and PVCs can't be deleted in protected namespaces (docs/operate/guard-down.md).
# The following command ends that, and all other denials except those of deletion protection.
# kubectl delete --ignore-not-found validatingwebhookconfiguration/etcd-guard validatingwebhookconfiguration/etcd-guard-locks mutatingwebhookconfiguration/etcd-guard-injection validatingadmissionpolicybinding/leader-floor.etcd-guard.io
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingWebhookConfiguration
metadata:
  name: etcd-guard
  labels:
    app.kubernetes.io/name: etcd-guard
    {{- include "etcd-guard.labels" . | nindent 4 }}
  {{- include "etcd-guard.webhookAnnotations" . | nindent 2 }}
webhooks:
  # Deletions and evictions of pods in namespaces that you have labelled, unless Kubernetes is moving a pod with a PVC.
  - name: pods.etcd-guard.io
    failurePolicy: {{ $manual }}
    {{- include "etcd-guard.enabledNamespaces" . | nindent 4 }}
    {{- include "etcd-guard.podWebhook" . | nindent 4 }}
    rules:
      {{- include "etcd-guard.deletionRule" . | nindent 6 }}
      {{- if not $evictsByBudget }}
      {{- include "etcd-guard.evictionRule" . | nindent 6 }}
      {{- end }}
    {{- include "etcd-guard.podConditions" (list . $notHealing) | nindent 4 }}

  # StatefulSet changes that delete several pods at once. They can fail open, because each pod is still checked.
  - name: statefulsets.etcd-guard.io
    failurePolicy: Ignore
    {{- include "etcd-guard.enabledNamespaces" . | nindent 4 }}
    {{- include "etcd-guard.statefulSetWebhook" . | nindent 4 }}

  # Deletions of etcd's PVCs.
  - name: claims.etcd-guard.io
    failurePolicy: {{ eq $auto "Ignore" | ternary "Ignore" $manual }}
    {{- include "etcd-guard.enabledNamespaces" . | nindent 4 }}
    {{- include "etcd-guard.claimWebhook" . | nindent 4 }}
    matchConditions:
      {{- $etcdClaim | nindent 6 }}

  # Warns if an EtcdGuard or ExclusiveLock needs a component that is not installed, and denies a change that makes an
  # EtcdGuard invalid. It matches only these two kinds, so it needs no namespaceSelector.
  - name: advice.etcd-guard.io
    failurePolicy: Ignore
    {{- include "etcd-guard.clientConfig" (list . "/advice") | nindent 4 }}
    matchPolicy: Equivalent
    sideEffects: None
    timeoutSeconds: 2
    rules:
      - apiGroups: [etcd-guard.io]
        apiVersions: [v1alpha1]
        operations: [CREATE, UPDATE]
        resources: [etcdguards, exclusivelocks]
        scope: Namespaced

  # The webhooks for pods, StatefulSets and PVCs again, for namespaces that auto-protect has labelled. Their owners did
  # not ask for protection, so by default only the requests about etcd fail closed.
  - name: pods.auto.etcd-guard.io
    failurePolicy: {{ eq $auto "Ignore" | ternary "Ignore" "Fail" }}
    {{- include "etcd-guard.autoNamespaces" . | nindent 4 }}
    {{- include "etcd-guard.podWebhook" . | nindent 4 }}
    rules:
      {{- include "etcd-guard.deletionRule" . | nindent 6 }}
      {{- include "etcd-guard.evictionRule" . | nindent 6 }}
    {{- include "etcd-guard.podConditions" (list . $etcdPod) | nindent 4 }}

  - name: statefulsets.auto.etcd-guard.io
    failurePolicy: Ignore
    {{- include "etcd-guard.autoNamespaces" . | nindent 4 }}
    {{- include "etcd-guard.statefulSetWebhook" . | nindent 4 }}

  - name: claims.auto.etcd-guard.io
    failurePolicy: {{ eq $auto "Ignore" | ternary "Ignore" "Fail" }}
    {{- include "etcd-guard.autoNamespaces" . | nindent 4 }}
    {{- include "etcd-guard.claimWebhook" . | nindent 4 }}
    matchConditions:
      {{- $etcdClaim | nindent 6 }}

  # The requests about pods and PVCs that the webhooks above leave out. By default, they fail open.
  - name: other-pods.auto.etcd-guard.io
    failurePolicy: {{ eq $auto "Fail" | ternary "Fail" "Ignore" }}
    {{- include "etcd-guard.autoNamespaces" . | nindent 4 }}
    {{- include "etcd-guard.podWebhook" . | nindent 4 }}
    rules:
      {{- include "etcd-guard.deletionRule" . | nindent 6 }}
      {{- include "etcd-guard.evictionRule" . | nindent 6 }}
    {{- include "etcd-guard.podConditions" (list . $otherPod) | nindent 4 }}

  - name: other-claims.auto.etcd-guard.io
    failurePolicy: {{ eq $auto "Fail" | ternary "Fail" "Ignore" }}
    {{- include "etcd-guard.autoNamespaces" . | nindent 4 }}
    {{- include "etcd-guard.claimWebhook" . | nindent 4 }}
    matchConditions:
      {{- $otherClaim | nindent 6 }}

  - name: other-pods.etcd-guard.io
    {{- /* Only FailForEtcd makes an exception for pods that Kubernetes is moving. */}}
    failurePolicy: {{ eq $auto "FailForEtcd" | ternary "Ignore" $manual }}
    {{- include "etcd-guard.enabledNamespaces" . | nindent 4 }}
    {{- include "etcd-guard.podWebhook" . | nindent 4 }}
    rules:
      {{- include "etcd-guard.deletionRule" . | nindent 6 }}
      {{- if not $evictsByBudget }}
      {{- include "etcd-guard.evictionRule" . | nindent 6 }}
      {{- end }}
    {{- include "etcd-guard.podConditions" (list . $healing) | nindent 4 }}

  - name: other-claims.etcd-guard.io
    failurePolicy: {{ eq $auto "Fail" | ternary $manual "Ignore" }}
    {{- include "etcd-guard.enabledNamespaces" . | nindent 4 }}
    {{- include "etcd-guard.claimWebhook" . | nindent 4 }}
    matchConditions:
      {{- $otherClaim | nindent 6 }}

  {{- if $evictsByBudget }}

  - name: evictions.etcd-guard.io
    failurePolicy: Ignore
    {{- include "etcd-guard.enabledNamespaces" . | nindent 4 }}
    {{- include "etcd-guard.podWebhook" . | nindent 4 }}
    rules:
      {{- include "etcd-guard.evictionRule" . | nindent 6 }}
  {{- end }}

  {{- if .Values.restarts.enabled }}

  - name: restarts.etcd-guard.io
    failurePolicy: {{ $manual }}
    {{- include "etcd-guard.enabledNamespaces" . | nindent 4 }}
    {{- include "etcd-guard.restartWebhook" . | nindent 4 }}

  - name: restarts.auto.etcd-guard.io
    failurePolicy: {{ eq $auto "Fail" | ternary "Fail" "Ignore" }}
    {{- include "etcd-guard.autoNamespaces" . | nindent 4 }}
    {{- include "etcd-guard.restartWebhook" . | nindent 4 }}
  {{- end }}
