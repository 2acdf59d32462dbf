# A failurePolicy is for all that a webhook is asked about, so the webhooks of pods and PVCs are each split in two. The
# one that keeps its name fails closed; its copy is asked about the rest and fails open. The copy's condition is the
# negation, word for word, so that each request is reviewed once.
#
# A copy is edited in the first place, where its index is known, and then moved to the end.
#
# With failurePolicy Fail an error in a condition refuses the request, even while etcd-guard is up: each optional field
# needs has().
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
# An eviction shows only the pod's name. A deletion waits if the pod has a running container and looks like etcd, as in
# etcd-only, except:
# - with break-glass or protect=disabled: this etcd may be what keeps etcd-guard from starting, as the network's own is;
# - for the namespace controller and the pod garbage collector, which clean up what is gone already;
# - for the node controller and the scheduler if the pod has a PVC. The first gives up after a refusal; the second picks
#   the same victim again, even to make room for etcd-guard. Not without a PVC: one taint can evict etcd-guard and all
#   members of an etcd on emptyDirs. Not by the condition DisruptionTarget: it stays on a pod that was refused, and
#   would let anybody through;
# - for the node controller if the pod is not Ready, since on a dead node it still shows a running container. Where
#   controllers have no accounts of their own, it is system:kube-controller-manager.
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
# Not request.name, which is empty when a collection is deleted.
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
# In namespaces labelled protect: enabled, pods wait already. The node controller and the scheduler pass as above.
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
# There the same PVCs wait as above, unless the pods fail open.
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
