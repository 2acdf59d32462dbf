- op: test
  path: /webhooks/0/name
  value: pods.etcd-guard.io
# Move evictions to a separate webhook, because a failurePolicy applies to all rules of a webhook.
- op: test
  path: /webhooks/0/rules/1/resources/0
  value: pods/eviction
- op: remove
  path: /webhooks/0/rules/1
- op: test
  path: /webhooks/9/name
  value: other-pods.etcd-guard.io
- op: test
  path: /webhooks/9/rules/1/resources/0
  value: pods/eviction
- op: remove
  path: /webhooks/9/rules/1
- op: add
  path: /webhooks/-
  value:
    name: evictions.etcd-guard.io
    clientConfig:
      service:
        name: etcd-guard
        namespace: etcd-guard
        path: /validate
        port: 443
    rules:
      - apiGroups: ['']
        apiVersions: [v1]
        operations: [CREATE]
        resources: [pods/eviction]
        scope: Namespaced
    namespaceSelector:
      matchExpressions:
        - key: etcd-guard.io/protect
          operator: In
          values: [enabled]
        - key: kubernetes.io/metadata.name
          operator: NotIn
          values: [etcd-guard]
    matchPolicy: Equivalent
    failurePolicy: Ignore
    timeoutSeconds: 10
    sideEffects: NoneOnDryRun
    admissionReviewVersions: [v1]
