# Rendered by `npm run chart` from deploy/chart/templates/components/injection/webhook.yaml.

# This webhook fails open: while etcd-guard is down, pods are created without the injected settings.
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingWebhookConfiguration
metadata:
  name: etcd-guard-injection
  labels:
    app.kubernetes.io/name: etcd-guard
webhooks:
  - name: inject.etcd-guard.io
    admissionReviewVersions: [v1]
    clientConfig:
      service:
        name: etcd-guard
        namespace: etcd-guard
        path: /mutate
        port: 443
    rules:
      - apiGroups: ['']
        apiVersions: [v1]
        operations: [CREATE]
        resources: [pods]
        scope: Namespaced
    namespaceSelector:
      matchExpressions:
        - key: etcd-guard.io/protect
          operator: In
          values: [enabled, auto]
        - key: kubernetes.io/metadata.name
          operator: NotIn
          values: [etcd-guard]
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
