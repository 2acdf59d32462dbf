# Rendered by `npm run chart` from deploy/chart/templates/60-webhook.yaml.

# While etcd-guard is down, etcd's pods and PVCs can't be deleted in protected namespaces (docs/operate/guard-down.md).
# The following command ends that, and switches etcd-guard off in all namespaces. Even with deletion protection, the PVCs
# of a running etcd cluster can then be deleted, and their data lost. Read that page first.
# kubectl delete --ignore-not-found validatingwebhookconfiguration/etcd-guard validatingwebhookconfiguration/etcd-guard-locks mutatingwebhookconfiguration/etcd-guard-injection validatingadmissionpolicybinding/leader-floor.etcd-guard.io
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingWebhookConfiguration
metadata:
  name: etcd-guard
  labels:
    app.kubernetes.io/name: etcd-guard
webhooks:
  # Deletions and evictions of etcd's pods.
  - name: pods.etcd-guard.io
    failurePolicy: Fail
    namespaceSelector:
      matchExpressions:
        - key: etcd-guard.io/protect
          operator: In
          values: [enabled, auto]
        - key: kubernetes.io/metadata.name
          operator: NotIn
          values: [etcd-guard]
    admissionReviewVersions: [v1]
    clientConfig:
      service:
        name: etcd-guard
        namespace: etcd-guard
        path: /validate
        port: 443
    matchPolicy: Equivalent
    sideEffects: NoneOnDryRun
    timeoutSeconds: 10
    rules:
      - apiGroups: ['']
        apiVersions: [v1]
        operations: [DELETE]
        resources: [pods]
        scope: Namespaced
      - apiGroups: ['']
        apiVersions: [v1]
        operations: [CREATE]
        resources: [pods/eviction]
        scope: Namespaced
    matchConditions:
      - name: not-terminating-already
        expression: >-
          request.operation != 'DELETE' || !has(oldObject.metadata.deletionTimestamp)
      - name: looks-like-etcd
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
      - name: of-no-job
        expression: >-
          request.operation == 'CREATE' || !has(oldObject.metadata.ownerReferences) ||
          !oldObject.metadata.ownerReferences.exists(owner, owner.kind == 'Job' && has(owner.controller) && owner.controller)
      - name: waits-for-guard
        expression: >-
          request.operation == 'CREATE' ? (!has(request.name) || request.name.contains('etcd') ||
          !request.name.matches('(-([4-9bcdf]{6,10}|[0-9]{8})-|^.{58})[bcdfghj-np-tv-xz24-9]{5}$')) :
          !(has(oldObject.metadata.annotations) && 'etcd-guard.io/break-glass' in oldObject.metadata.annotations) &&
          !(has(request.userInfo.username) && request.userInfo.username in
          ['system:serviceaccount:kube-system:namespace-controller', 'system:serviceaccount:kube-system:pod-garbage-collector']) &&
          !(has(request.userInfo.username) && (request.userInfo.username in
          ['system:serviceaccount:kube-system:node-controller', 'system:kube-scheduler',
          'system:serviceaccount:kube-system:kube-scheduler'] ||
          request.userInfo.username == 'system:kube-controller-manager' &&
          !(has(oldObject.status) && has(oldObject.status.conditions) && oldObject.status.conditions.exists(one,
          has(one.type) && one.type == 'Ready' && has(one.status) && one.status == 'True'))) &&
          has(oldObject.spec.volumes) && oldObject.spec.volumes.exists(one, has(one.persistentVolumeClaim))) &&
          !(!(has(oldObject.status) &&
          ((has(oldObject.status.containerStatuses) ? oldObject.status.containerStatuses : []) +
          (has(oldObject.status.initContainerStatuses) ? oldObject.status.initContainerStatuses : [])).exists(one,
          has(one.state) && has(one.state.running))) &&
          (has(oldObject.status) && has(oldObject.status.phase) && oldObject.status.phase in ['Failed', 'Succeeded'] ||
          !has(oldObject.spec.nodeName) ||
          has(oldObject.spec.volumes) && oldObject.spec.volumes.exists(one, has(one.persistentVolumeClaim)) &&
          !oldObject.spec.volumes.exists(one, has(one.emptyDir) || has(one.ephemeral))))

  # StatefulSet changes that delete several pods at once. They can fail open, because each pod is still checked.
  - name: statefulsets.etcd-guard.io
    failurePolicy: Ignore
    namespaceSelector:
      matchExpressions:
        - key: etcd-guard.io/protect
          operator: In
          values: [enabled, auto]
        - key: kubernetes.io/metadata.name
          operator: NotIn
          values: [etcd-guard]
    admissionReviewVersions: [v1]
    clientConfig:
      service:
        name: etcd-guard
        namespace: etcd-guard
        path: /statefulsets
        port: 443
    matchPolicy: Equivalent
    sideEffects: NoneOnDryRun
    timeoutSeconds: 5
    rules:
      - apiGroups: [apps]
        apiVersions: [v1]
        operations: [UPDATE, DELETE]
        resources: [statefulsets]
        scope: Namespaced
      - apiGroups: [apps]
        apiVersions: [v1]
        operations: [UPDATE]
        resources: [statefulsets/scale]
        scope: Namespaced
    matchConditions:
      - name: takes-pods
        expression: >-
          request.operation == 'DELETE' ||
          (has(object.spec.replicas) ? object.spec.replicas : 0) <
          (has(oldObject.spec.replicas) ? oldObject.spec.replicas : 0) ||
          (has(object.spec.ordinals) ? object.spec.ordinals.start : 0) !=
          (has(oldObject.spec.ordinals) ? oldObject.spec.ordinals.start : 0) ||
          (has(object.spec.updateStrategy) && has(object.spec.updateStrategy.type) &&
          object.spec.updateStrategy.type == 'Recreate')
      - name: looks-like-etcd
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

  # Deletions of etcd's PVCs.
  - name: claims.etcd-guard.io
    failurePolicy: Fail
    namespaceSelector:
      matchExpressions:
        - key: etcd-guard.io/protect
          operator: In
          values: [enabled, auto]
        - key: kubernetes.io/metadata.name
          operator: NotIn
          values: [etcd-guard]
    admissionReviewVersions: [v1]
    clientConfig:
      service:
        name: etcd-guard
        namespace: etcd-guard
        path: /claims
        port: 443
    matchPolicy: Equivalent
    sideEffects: NoneOnDryRun
    timeoutSeconds: 10
    rules:
      - apiGroups: ['']
        apiVersions: [v1]
        operations: [DELETE]
        resources: [persistentvolumeclaims]
        scope: Namespaced
    matchConditions:
      - name: waits-for-guard
        expression: >-
          (oldObject.metadata.name.contains('etcd') ||
          has(oldObject.metadata.labels) && oldObject.metadata.labels.exists(key, oldObject.metadata.labels[key].contains('etcd'))) &&
          !(has(oldObject.metadata.annotations) && 'etcd-guard.io/break-glass' in oldObject.metadata.annotations) &&
          !(has(oldObject.metadata.labels) && 'etcd-guard.io/protect' in oldObject.metadata.labels &&
          oldObject.metadata.labels['etcd-guard.io/protect'] == 'disabled') &&
          !(has(request.userInfo.username) && request.userInfo.username == 'system:serviceaccount:kube-system:namespace-controller')

  # Warns if an EtcdGuard or ExclusiveLock needs a component that is not installed, and denies a change that makes an
  # EtcdGuard invalid. It matches only these two kinds, so it needs no namespaceSelector.
  - name: advice.etcd-guard.io
    failurePolicy: Ignore
    admissionReviewVersions: [v1]
    clientConfig:
      service:
        name: etcd-guard
        namespace: etcd-guard
        path: /advice
        port: 443
    matchPolicy: Equivalent
    sideEffects: None
    timeoutSeconds: 2
    rules:
      - apiGroups: [etcd-guard.io]
        apiVersions: [v1alpha1]
        operations: [CREATE, UPDATE]
        resources: [etcdguards, exclusivelocks]
        scope: Namespaced

  # The requests about pods and PVCs that the webhooks above leave out. By default, they fail open.
  - name: other-pods.etcd-guard.io
    failurePolicy: Ignore
    namespaceSelector:
      matchExpressions:
        - key: etcd-guard.io/protect
          operator: In
          values: [enabled, auto]
        - key: kubernetes.io/metadata.name
          operator: NotIn
          values: [etcd-guard]
    admissionReviewVersions: [v1]
    clientConfig:
      service:
        name: etcd-guard
        namespace: etcd-guard
        path: /validate
        port: 443
    matchPolicy: Equivalent
    sideEffects: NoneOnDryRun
    timeoutSeconds: 10
    rules:
      - apiGroups: ['']
        apiVersions: [v1]
        operations: [DELETE]
        resources: [pods]
        scope: Namespaced
      - apiGroups: ['']
        apiVersions: [v1]
        operations: [CREATE]
        resources: [pods/eviction]
        scope: Namespaced
    matchConditions:
      - name: not-terminating-already
        expression: >-
          request.operation != 'DELETE' || !has(oldObject.metadata.deletionTimestamp)
      - name: looks-like-etcd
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
      - name: of-no-job
        expression: >-
          request.operation == 'CREATE' || !has(oldObject.metadata.ownerReferences) ||
          !oldObject.metadata.ownerReferences.exists(owner, owner.kind == 'Job' && has(owner.controller) && owner.controller)
      - name: need-not-wait-for-guard
        expression: >-
          !(request.operation == 'CREATE' ? (!has(request.name) || request.name.contains('etcd') ||
          !request.name.matches('(-([4-9bcdf]{6,10}|[0-9]{8})-|^.{58})[bcdfghj-np-tv-xz24-9]{5}$')) :
          !(has(oldObject.metadata.annotations) && 'etcd-guard.io/break-glass' in oldObject.metadata.annotations) &&
          !(has(request.userInfo.username) && request.userInfo.username in
          ['system:serviceaccount:kube-system:namespace-controller', 'system:serviceaccount:kube-system:pod-garbage-collector']) &&
          !(has(request.userInfo.username) && (request.userInfo.username in
          ['system:serviceaccount:kube-system:node-controller', 'system:kube-scheduler',
          'system:serviceaccount:kube-system:kube-scheduler'] ||
          request.userInfo.username == 'system:kube-controller-manager' &&
          !(has(oldObject.status) && has(oldObject.status.conditions) && oldObject.status.conditions.exists(one,
          has(one.type) && one.type == 'Ready' && has(one.status) && one.status == 'True'))) &&
          has(oldObject.spec.volumes) && oldObject.spec.volumes.exists(one, has(one.persistentVolumeClaim))) &&
          !(!(has(oldObject.status) &&
          ((has(oldObject.status.containerStatuses) ? oldObject.status.containerStatuses : []) +
          (has(oldObject.status.initContainerStatuses) ? oldObject.status.initContainerStatuses : [])).exists(one,
          has(one.state) && has(one.state.running))) &&
          (has(oldObject.status) && has(oldObject.status.phase) && oldObject.status.phase in ['Failed', 'Succeeded'] ||
          !has(oldObject.spec.nodeName) ||
          has(oldObject.spec.volumes) && oldObject.spec.volumes.exists(one, has(one.persistentVolumeClaim)) &&
          !oldObject.spec.volumes.exists(one, has(one.emptyDir) || has(one.ephemeral)))))

  - name: other-claims.etcd-guard.io
    failurePolicy: Ignore
    namespaceSelector:
      matchExpressions:
        - key: etcd-guard.io/protect
          operator: In
          values: [enabled, auto]
        - key: kubernetes.io/metadata.name
          operator: NotIn
          values: [etcd-guard]
    admissionReviewVersions: [v1]
    clientConfig:
      service:
        name: etcd-guard
        namespace: etcd-guard
        path: /claims
        port: 443
    matchPolicy: Equivalent
    sideEffects: NoneOnDryRun
    timeoutSeconds: 10
    rules:
      - apiGroups: ['']
        apiVersions: [v1]
        operations: [DELETE]
        resources: [persistentvolumeclaims]
        scope: Namespaced
    matchConditions:
      - name: need-not-wait-for-guard
        expression: >-
          !((oldObject.metadata.name.contains('etcd') ||
          has(oldObject.metadata.labels) && oldObject.metadata.labels.exists(key, oldObject.metadata.labels[key].contains('etcd'))) &&
          !(has(oldObject.metadata.annotations) && 'etcd-guard.io/break-glass' in oldObject.metadata.annotations) &&
          !(has(oldObject.metadata.labels) && 'etcd-guard.io/protect' in oldObject.metadata.labels &&
          oldObject.metadata.labels['etcd-guard.io/protect'] == 'disabled') &&
          !(has(request.userInfo.username) && request.userInfo.username == 'system:serviceaccount:kube-system:namespace-controller'))
