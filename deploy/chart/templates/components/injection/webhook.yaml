{{- if .Values.injection.enabled }}
# This webhook fails open: while etcd-guard is down, pods are created without the injected settings.
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingWebhookConfiguration
metadata:
  name: etcd-guard-injection
  labels:
    app.kubernetes.io/name: etcd-guard
    {{- include "etcd-guard.labels" . | nindent 4 }}
  {{- include "etcd-guard.webhookAnnotations" . | nindent 2 }}
webhooks:
  - name: inject.etcd-guard.io
    {{- include "etcd-guard.clientConfig" (list . "/mutate") | nindent 4 }}
    rules:
      - apiGroups: ['']
        apiVersions: [v1]
        operations: [CREATE]
        resources: [pods]
        scope: Namespaced
    {{- include "etcd-guard.protectedNamespaces" . | nindent 4 }}
    # A workload opts in with this label in its pod template.
    objectSelector:
      matchLabels:
        etcd-guard.io/inject: enabled
    matchPolicy: Equivalent
    # Run again after other webhooks, which may have added containers.
    reinvocationPolicy: IfNeeded
    failurePolicy: Ignore
    timeoutSeconds: 5
    sideEffects: None
{{- end }}
