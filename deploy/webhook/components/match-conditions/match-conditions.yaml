- op: test
  path: /webhooks/0/name
  value: pods.etcd-guard.io
- op: test
  path: /webhooks/1/name
  value: statefulsets.etcd-guard.io
- op: test
  path: /webhooks/4/name
  value: pods.auto.etcd-guard.io
- op: test
  path: /webhooks/5/name
  value: statefulsets.auto.etcd-guard.io
- op: add
  path: /webhooks/0/matchConditions
  value: &pods
    - name: not-terminating-already
      expression: request.operation != 'DELETE' || !has(oldObject.metadata.deletionTimestamp)
# A Scale object omits replicas if it is 0, and has neither ordinals nor updateStrategy.
- op: add
  path: /webhooks/1/matchConditions
  value: &statefulsets
    - name: takes-pods
      expression: >-
        request.operation == 'DELETE' ||
        (has(object.spec.replicas) ? object.spec.replicas : 0) <
        (has(oldObject.spec.replicas) ? oldObject.spec.replicas : 0) ||
        (has(object.spec.ordinals) ? object.spec.ordinals.start : 0) !=
        (has(oldObject.spec.ordinals) ? oldObject.spec.ordinals.start : 0) ||
        (has(object.spec.updateStrategy) && has(object.spec.updateStrategy.type) &&
        object.spec.updateStrategy.type == 'Recreate')
# The same conditions for namespaces labelled etcd-guard.io/protect: auto.
- op: add
  path: /webhooks/4/matchConditions
  value: *pods
- op: add
  path: /webhooks/5/matchConditions
  value: *statefulsets
