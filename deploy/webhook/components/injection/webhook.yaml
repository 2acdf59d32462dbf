# While no replica answers, pods are made as they are: nothing is injected, and nobody waits.
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingWebhookConfiguration
metadata:
  name: etcd-guard-injection
  labels:
    app.kubernetes.io/name: etcd-guard
webhooks:
  - name: inject.etcd-guard.io
    clientConfig:
      # caBundle is written by etcd-guard. With cert-manager, annotate this object as its overlay does.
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
          values: [enabled]
        # Never etcd-guard's own pods, whatever labels their namespace is given.
        - key: kubernetes.io/metadata.name
          operator: NotIn
          values: [etcd-guard]
    # The label is in the pod's template, where whoever writes it asks for this.
    objectSelector:
      matchLabels:
        etcd-guard.io/inject: enabled
    matchPolicy: Equivalent
    # Once more after other webhooks, which may have added containers.
    reinvocationPolicy: IfNeeded
    failurePolicy: Ignore
    timeoutSeconds: 5
    sideEffects: None
    admissionReviewVersions: [v1]
