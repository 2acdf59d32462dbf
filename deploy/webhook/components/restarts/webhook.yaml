- op: test
  path: /webhooks/0/name
  value: pods.etcd-guard.io
- op: add
  path: /webhooks/0/rules/-
  value: &updates
    apiGroups: ['']
    apiVersions: [v1]
    operations: [UPDATE]
    resources: [pods, pods/resize]
    scope: Namespaced
- op: add
  path: /webhooks/0/matchConditions/-
  value: &restart
    name: may-end-or-restart
    expression: >-
      request.operation != 'UPDATE' ||
      (has(request.subResource) && request.subResource == 'resize') ||
      (has(object.spec.activeDeadlineSeconds) ? object.spec.activeDeadlineSeconds : -1) !=
      (has(oldObject.spec.activeDeadlineSeconds) ? oldObject.spec.activeDeadlineSeconds : -1) ||
      object.spec.containers.map(c, c.image) != oldObject.spec.containers.map(c, c.image) ||
      (has(object.spec.initContainers) && has(oldObject.spec.initContainers) &&
      object.spec.initContainers.map(c, c.image) != oldObject.spec.initContainers.map(c, c.image))
- op: test
  path: /webhooks/4/name
  value: other-pods.etcd-guard.io
- op: add
  path: /webhooks/4/rules/-
  value: *updates
- op: add
  path: /webhooks/4/matchConditions/-
  value: *restart
