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
# Every eviction is sent to the webhook, because an Eviction object does not contain the pod.
- op: add
  path: /webhooks/0/matchConditions/-
  value: &pods
    name: looks-like-etcd
    expression: >-
      request.operation != 'DELETE' ||
      (has(oldObject.metadata.labels) && oldObject.metadata.labels.exists(key, oldObject.metadata.labels[key].contains('etcd'))) ||
      (oldObject.spec.containers + (has(oldObject.spec.initContainers) ? oldObject.spec.initContainers.filter(one,
      has(one.restartPolicy) && one.restartPolicy == 'Always') : [])).exists(one,
      one.name.contains('etcd') || (has(one.image) && one.image.contains('etcd')) ||
      ((has(one.command) ? one.command : []) + (has(one.args) ? one.args : [])).exists(word, word.endsWith('etcd') ||
      ['etcd ', 'etcd\n', 'ETCD_', 'client-url', 'peer-urls'].exists(part, word.contains(part))) ||
      (has(one.env) && one.env.exists(variable, variable.name.startsWith('ETCD_'))) ||
      (has(one.ports) && one.ports.exists(port, port.containerPort in [2379, 2380])))
# The pods of backup and defragmentation Jobs often have etcd's labels, but are not members.
- op: add
  path: /webhooks/0/matchConditions/-
  value: &no-job
    name: of-no-job
    expression: >-
      request.operation != 'DELETE' || !has(oldObject.metadata.ownerReferences) ||
      !oldObject.metadata.ownerReferences.exists(owner, owner.kind == 'Job' && has(owner.controller) && owner.controller)
# A Scale object has no pod template, so it always passes this condition.
- op: add
  path: /webhooks/1/matchConditions/-
  value: &statefulsets
    name: looks-like-etcd
    expression: >-
      !has(oldObject.spec.template) ||
      (has(oldObject.spec.template.metadata.labels) && oldObject.spec.template.metadata.labels.exists(key, oldObject.spec.template.metadata.labels[key].contains('etcd'))) ||
      (oldObject.spec.template.spec.containers + (has(oldObject.spec.template.spec.initContainers) ? oldObject.spec.template.spec.initContainers.filter(one,
      has(one.restartPolicy) && one.restartPolicy == 'Always') : [])).exists(one,
      one.name.contains('etcd') || (has(one.image) && one.image.contains('etcd')) ||
      ((has(one.command) ? one.command : []) + (has(one.args) ? one.args : [])).exists(word, word.endsWith('etcd') ||
      ['etcd ', 'etcd\n', 'ETCD_', 'client-url', 'peer-urls'].exists(part, word.contains(part))) ||
      (has(one.env) && one.env.exists(variable, variable.name.startsWith('ETCD_'))) ||
      (has(one.ports) && one.ports.exists(port, port.containerPort in [2379, 2380])))
# The same conditions for namespaces labelled etcd-guard.io/protect: auto.
- op: add
  path: /webhooks/4/matchConditions/-
  value: *pods
- op: add
  path: /webhooks/4/matchConditions/-
  value: *no-job
- op: add
  path: /webhooks/5/matchConditions/-
  value: *statefulsets
