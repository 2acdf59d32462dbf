{{- /*
A failurePolicy applies to a whole webhook, so each webhook for pods and PVCs has a second half, other-*. Its condition
is the negation of the first half's, so that each request is reviewed once. The components of deploy/webhook find the
webhooks by their position.
*/}}
{{- $policy := eq .Values.mode "audit" | ternary "Ignore" .Values.failurePolicy }}
{{- $forEtcd := eq $policy "Ignore" | ternary "Ignore" "Fail" }}
{{- $forOthers := eq $policy "Fail" | ternary "Fail" "Ignore" }}

{{- $etcdPod := include "etcd-guard.condition" (list "waits-for-guard" "etcd-guard.cel.podWaitsForGuard") }}
{{- $otherPod := include "etcd-guard.negatedCondition" (list "need-not-wait-for-guard" "etcd-guard.cel.podWaitsForGuard") }}
{{- $etcdClaim := include "etcd-guard.condition" (list "waits-for-guard" "etcd-guard.cel.claimWaitsForGuard") }}
{{- $otherClaim := include "etcd-guard.negatedCondition" (list "need-not-wait-for-guard" "etcd-guard.cel.claimWaitsForGuard") }}
# While etcd-guard is down, etcd's pods and PVCs can't be deleted in protected namespaces (docs/operate/guard-down.md).
# The following command ends that, and switches etcd-guard off in all namespaces. Even with deletion protection, the PVCs
# of a running etcd cluster can then be deleted, and their data lost. Read that page first.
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
  # Deletions and evictions of etcd's pods.
  - name: pods.etcd-guard.io
    failurePolicy: {{ $forEtcd }}
    {{- include "etcd-guard.protectedNamespaces" . | nindent 4 }}
    {{- include "etcd-guard.podWebhook" (list . $etcdPod) | nindent 4 }}

  # StatefulSet changes that delete several pods at once. They can fail open, because each pod is still checked.
  - name: statefulsets.etcd-guard.io
    failurePolicy: Ignore
    {{- include "etcd-guard.protectedNamespaces" . | nindent 4 }}
    {{- include "etcd-guard.statefulSetWebhook" . | nindent 4 }}

  # Deletions of etcd's PVCs.
  - name: claims.etcd-guard.io
    failurePolicy: {{ $forEtcd }}
    {{- include "etcd-guard.protectedNamespaces" . | nindent 4 }}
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

  # The requests about pods and PVCs that the webhooks above leave out. By default, they fail open.
  - name: other-pods.etcd-guard.io
    failurePolicy: {{ $forOthers }}
    {{- include "etcd-guard.protectedNamespaces" . | nindent 4 }}
    {{- include "etcd-guard.podWebhook" (list . $otherPod) | nindent 4 }}

  - name: other-claims.etcd-guard.io
    failurePolicy: {{ $forOthers }}
    {{- include "etcd-guard.protectedNamespaces" . | nindent 4 }}
    {{- include "etcd-guard.claimWebhook" . | nindent 4 }}
    matchConditions:
      {{- $otherClaim | nindent 6 }}
