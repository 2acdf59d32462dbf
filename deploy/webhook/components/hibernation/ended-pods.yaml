- op: test
  path: /webhooks/0/name
  value: pods.etcd-guard.io
- op: add
  path: /webhooks/0/matchConditions/-
  value: &ended
    name: not-ended-and-collected
    expression: >-
      request.operation != 'DELETE' ||
      request.userInfo.username != 'system:serviceaccount:kube-system:pod-garbage-collector' ||
      !has(oldObject.status.phase) || !(oldObject.status.phase in ['Failed', 'Succeeded'])
- op: test
  path: /webhooks/4/name
  value: other-pods.etcd-guard.io
- op: add
  path: /webhooks/4/matchConditions/-
  value: *ended
