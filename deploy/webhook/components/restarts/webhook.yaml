- op: add
  path: /webhooks/-
  value:
    name: restarts.etcd-guard.io
    clientConfig: &guard
      service:
        name: etcd-guard
        namespace: etcd-guard
        path: /validate
        port: 443
    rules: &changes
      - apiGroups: ['']
        apiVersions: [v1]
        operations: [UPDATE]
        resources: [pods, pods/resize]
        scope: Namespaced
    namespaceSelector:
      matchExpressions:
        - key: etcd-guard.io/protect
          operator: In
          values: [enabled]
        - key: kubernetes.io/metadata.name
          operator: NotIn
          values: [etcd-guard]
    matchConditions: &conditions
      - name: may-end-or-restart
        expression: >-
          (has(request.subResource) && request.subResource == 'resize') ||
          (has(object.spec.activeDeadlineSeconds) ? object.spec.activeDeadlineSeconds : -1) !=
          (has(oldObject.spec.activeDeadlineSeconds) ? oldObject.spec.activeDeadlineSeconds : -1) ||
          object.spec.containers.map(c, c.image) != oldObject.spec.containers.map(c, c.image) ||
          (has(object.spec.initContainers) && has(oldObject.spec.initContainers) &&
          object.spec.initContainers.map(c, c.image) != oldObject.spec.initContainers.map(c, c.image))
    matchPolicy: Equivalent
    failurePolicy: Fail
    timeoutSeconds: 10
    sideEffects: NoneOnDryRun
    admissionReviewVersions: [v1]
- op: add
  path: /webhooks/-
  value:
    name: restarts.auto.etcd-guard.io
    clientConfig: *guard
    rules: *changes
    namespaceSelector:
      matchExpressions:
        - key: etcd-guard.io/protect
          operator: In
          values: [auto]
        - key: kubernetes.io/metadata.name
          operator: NotIn
          values: [etcd-guard]
    matchConditions: *conditions
    matchPolicy: Equivalent
    failurePolicy: Ignore
    timeoutSeconds: 10
    sideEffects: NoneOnDryRun
    admissionReviewVersions: [v1]
