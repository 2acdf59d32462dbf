# A failurePolicy applies to a whole webhook, so this patch splits each webhook for pods and PVCs in two. The original
# fails closed. Its copy, other-*, gets the remaining requests and fails open. The copy's condition is the exact
# negation of the original's, so that each request is reviewed once.
#
# Each copy is inserted at index 0, edited there, and then moved to the end of the list, whose length is not known.
#
# Check each optional field with has(). With failurePolicy Fail, an error in a condition denies the request, even while
# etcd-guard is up.
- op: test
  path: /webhooks/4/name
  value: pods.auto.etcd-guard.io
- op: copy
  from: /webhooks/4
  path: /webhooks/0
- op: replace
  path: /webhooks/0/name
  value: other-pods.auto.etcd-guard.io
- op: replace
  path: /webhooks/0/failurePolicy
  value: Ignore
- op: add
  path: /webhooks/0/matchConditions/-
  value:
    name: need-not-wait-for-guard
    expression: >-
      !(request.operation != 'DELETE' ? (has(request.name) && request.name.contains('etcd')) :
      !(has(oldObject.metadata.annotations) && 'etcd-guard.io/break-glass' in oldObject.metadata.annotations) &&
      !(has(oldObject.metadata.labels) && 'etcd-guard.io/protect' in oldObject.metadata.labels &&
      oldObject.metadata.labels['etcd-guard.io/protect'] == 'disabled') &&
      !(has(request.userInfo.username) && request.userInfo.username in
      ['system:serviceaccount:kube-system:namespace-controller', 'system:serviceaccount:kube-system:pod-garbage-collector']) &&
      !(has(request.userInfo.username) && request.userInfo.username in
      ['system:serviceaccount:kube-system:node-controller', 'system:kube-scheduler'] &&
      has(oldObject.spec.volumes) && oldObject.spec.volumes.exists(one, has(one.persistentVolumeClaim))) &&
      has(oldObject.status) &&
      (!(has(request.userInfo.username) && request.userInfo.username in
      ['system:serviceaccount:kube-system:node-controller', 'system:kube-controller-manager']) ||
      (has(oldObject.status.conditions) && oldObject.status.conditions.exists(one,
      has(one.type) && one.type == 'Ready' && has(one.status) && one.status == 'True'))) &&
      ((has(oldObject.status.containerStatuses) ? oldObject.status.containerStatuses : []) +
      (has(oldObject.status.initContainerStatuses) ? oldObject.status.initContainerStatuses : [])).exists(one,
      has(one.state) && has(one.state.running)) &&
      (!has(oldObject.metadata.ownerReferences) ||
      !oldObject.metadata.ownerReferences.exists(owner, owner.kind == 'Job' && has(owner.controller) && owner.controller)) &&
      ((has(oldObject.metadata.labels) && oldObject.metadata.labels.exists(key, oldObject.metadata.labels[key].contains('etcd'))) ||
      (oldObject.spec.containers + (has(oldObject.spec.initContainers) ? oldObject.spec.initContainers.filter(one,
      has(one.restartPolicy) && one.restartPolicy == 'Always') : [])).exists(one,
      one.name.contains('etcd') || (has(one.image) && one.image.contains('etcd')) ||
      ((has(one.command) ? one.command : []) + (has(one.args) ? one.args : [])).exists(word, word.endsWith('etcd') ||
      ['etcd ', 'etcd\n', 'ETCD_', 'client-url', 'peer-urls'].exists(part, word.contains(part))) ||
      (has(one.env) && one.env.exists(variable, variable.name.startsWith('ETCD_'))) ||
      (has(one.ports) && one.ports.exists(port, port.containerPort in [2379, 2380])))))
- op: move
  from: /webhooks/0
  path: /webhooks/-
- op: replace
  path: /webhooks/4/failurePolicy
  value: Fail
# An eviction fails closed if the pod's name contains "etcd", because the request shows nothing else about the pod. A
# deletion fails closed if the pod has a running container and looks like etcd (see etcd-only), with these exceptions:
# - The pod has break-glass or protect=disabled. etcd-guard may need this etcd cluster in order to start, for example if
#   the network plugin uses it.
# - The caller is the namespace controller or the pod garbage collector, which only clean up.
# - The caller is the node controller or the scheduler, and the pod has a PVC. The node controller gives up after a
#   denial. The scheduler picks the same victim again, even to make room for etcd-guard. The PVC is required because one
#   taint can evict both etcd-guard and all members of a cluster on emptyDirs. The pod condition DisruptionTarget is not
#   used, because it stays on a pod after a denial, and would let anybody delete that pod.
# - The caller is the node controller, and the pod is not Ready. On a dead node, a pod still shows a running container.
#   If controllers don't use separate service accounts, that caller is system:kube-controller-manager.
- op: add
  path: /webhooks/4/matchConditions/-
  value:
    name: waits-for-guard
    expression: >-
      request.operation != 'DELETE' ? (has(request.name) && request.name.contains('etcd')) :
      !(has(oldObject.metadata.annotations) && 'etcd-guard.io/break-glass' in oldObject.metadata.annotations) &&
      !(has(oldObject.metadata.labels) && 'etcd-guard.io/protect' in oldObject.metadata.labels &&
      oldObject.metadata.labels['etcd-guard.io/protect'] == 'disabled') &&
      !(has(request.userInfo.username) && request.userInfo.username in
      ['system:serviceaccount:kube-system:namespace-controller', 'system:serviceaccount:kube-system:pod-garbage-collector']) &&
      !(has(request.userInfo.username) && request.userInfo.username in
      ['system:serviceaccount:kube-system:node-controller', 'system:kube-scheduler'] &&
      has(oldObject.spec.volumes) && oldObject.spec.volumes.exists(one, has(one.persistentVolumeClaim))) &&
      has(oldObject.status) &&
      (!(has(request.userInfo.username) && request.userInfo.username in
      ['system:serviceaccount:kube-system:node-controller', 'system:kube-controller-manager']) ||
      (has(oldObject.status.conditions) && oldObject.status.conditions.exists(one,
      has(one.type) && one.type == 'Ready' && has(one.status) && one.status == 'True'))) &&
      ((has(oldObject.status.containerStatuses) ? oldObject.status.containerStatuses : []) +
      (has(oldObject.status.initContainerStatuses) ? oldObject.status.initContainerStatuses : [])).exists(one,
      has(one.state) && has(one.state.running)) &&
      (!has(oldObject.metadata.ownerReferences) ||
      !oldObject.metadata.ownerReferences.exists(owner, owner.kind == 'Job' && has(owner.controller) && owner.controller)) &&
      ((has(oldObject.metadata.labels) && oldObject.metadata.labels.exists(key, oldObject.metadata.labels[key].contains('etcd'))) ||
      (oldObject.spec.containers + (has(oldObject.spec.initContainers) ? oldObject.spec.initContainers.filter(one,
      has(one.restartPolicy) && one.restartPolicy == 'Always') : [])).exists(one,
      one.name.contains('etcd') || (has(one.image) && one.image.contains('etcd')) ||
      ((has(one.command) ? one.command : []) + (has(one.args) ? one.args : [])).exists(word, word.endsWith('etcd') ||
      ['etcd ', 'etcd\n', 'ETCD_', 'client-url', 'peer-urls'].exists(part, word.contains(part))) ||
      (has(one.env) && one.env.exists(variable, variable.name.startsWith('ETCD_'))) ||
      (has(one.ports) && one.ports.exists(port, port.containerPort in [2379, 2380]))))
- op: test
  path: /webhooks/6/name
  value: claims.auto.etcd-guard.io
- op: copy
  from: /webhooks/6
  path: /webhooks/0
- op: replace
  path: /webhooks/0/name
  value: other-claims.auto.etcd-guard.io
- op: replace
  path: /webhooks/0/failurePolicy
  value: Ignore
- op: add
  path: /webhooks/0/matchConditions
  value: &other-claims
    - name: need-not-wait-for-guard
      expression: >-
        !(oldObject.metadata.name.contains('etcd') &&
        !(has(oldObject.metadata.annotations) && 'etcd-guard.io/break-glass' in oldObject.metadata.annotations) &&
        !(has(oldObject.metadata.labels) && 'etcd-guard.io/protect' in oldObject.metadata.labels &&
        oldObject.metadata.labels['etcd-guard.io/protect'] == 'disabled') &&
        !(has(request.userInfo.username) && request.userInfo.username == 'system:serviceaccount:kube-system:namespace-controller'))
- op: move
  from: /webhooks/0
  path: /webhooks/-
- op: replace
  path: /webhooks/6/failurePolicy
  value: Fail
# Use oldObject, because request.name is empty when a collection is deleted.
- op: add
  path: /webhooks/6/matchConditions
  value: &claims
    - name: waits-for-guard
      expression: >-
        oldObject.metadata.name.contains('etcd') &&
        !(has(oldObject.metadata.annotations) && 'etcd-guard.io/break-glass' in oldObject.metadata.annotations) &&
        !(has(oldObject.metadata.labels) && 'etcd-guard.io/protect' in oldObject.metadata.labels &&
        oldObject.metadata.labels['etcd-guard.io/protect'] == 'disabled') &&
        !(has(request.userInfo.username) && request.userInfo.username == 'system:serviceaccount:kube-system:namespace-controller')
# In namespaces labelled protect: enabled, pod deletions already fail closed. Add only the exception for the node
# controller and the scheduler on pods with a PVC.
- op: test
  path: /webhooks/0/name
  value: pods.etcd-guard.io
- op: copy
  from: /webhooks/0
  path: /webhooks/0
- op: replace
  path: /webhooks/0/name
  value: other-pods.etcd-guard.io
- op: replace
  path: /webhooks/0/failurePolicy
  value: Ignore
- op: add
  path: /webhooks/0/matchConditions/-
  value:
    name: healing
    expression: >-
      request.operation == 'DELETE' && has(request.userInfo.username) && request.userInfo.username in
      ['system:serviceaccount:kube-system:node-controller', 'system:kube-scheduler'] &&
      has(oldObject.spec.volumes) && oldObject.spec.volumes.exists(one, has(one.persistentVolumeClaim))
- op: move
  from: /webhooks/0
  path: /webhooks/-
- op: test
  path: /webhooks/0/name
  value: pods.etcd-guard.io
- op: add
  path: /webhooks/0/matchConditions/-
  value:
    name: not-healing
    expression: >-
      !(request.operation == 'DELETE' && has(request.userInfo.username) && request.userInfo.username in
      ['system:serviceaccount:kube-system:node-controller', 'system:kube-scheduler'] &&
      has(oldObject.spec.volumes) && oldObject.spec.volumes.exists(one, has(one.persistentVolumeClaim)))
# In those namespaces, etcd's PVCs are selected as above, and get the same failurePolicy as the pods.
- op: test
  path: /webhooks/2/name
  value: claims.etcd-guard.io
- op: copy
  from: /webhooks/2
  path: /webhooks/0
- op: replace
  path: /webhooks/0/name
  value: other-claims.etcd-guard.io
- op: replace
  path: /webhooks/0/failurePolicy
  value: Ignore
- op: add
  path: /webhooks/0/matchConditions
  value: *other-claims
- op: move
  from: /webhooks/0
  path: /webhooks/-
- op: test
  path: /webhooks/0/name
  value: pods.etcd-guard.io
- op: copy
  from: /webhooks/0/failurePolicy
  path: /webhooks/2/failurePolicy
- op: add
  path: /webhooks/2/matchConditions
  value: *claims
