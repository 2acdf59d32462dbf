# Rendered by `npm run chart` from deploy/chart/templates/components/exclusive-locks/webhook.yaml.

# While etcd-guard is down, the resources listed here can't be changed in namespaces labelled etcd-guard.io/lock:
# enabled, even if no lock selects them. The following command ends that, and disables all locks:
# kubectl delete validatingwebhookconfiguration etcd-guard-locks
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingWebhookConfiguration
metadata:
  name: etcd-guard-locks
  labels:
    app.kubernetes.io/name: etcd-guard
webhooks:
  - name: locks.etcd-guard.io
    admissionReviewVersions: [v1]
    clientConfig:
      service:
        name: etcd-guard
        namespace: etcd-guard
        path: /lock
        port: 443
    # If a lock names other resources in spec.resources, add them here, with their subresources.
    rules:
      - apiGroups: ['']
        apiVersions: [v1]
        operations: [CREATE, UPDATE, DELETE]
        resources:
          - pods
          - pods/ephemeralcontainers
          - pods/resize
          - configmaps
          - secrets
          - persistentvolumeclaims
          - services
        scope: Namespaced
      # Evictions need their own rule, because the API server calls no webhook for the deletion that follows an
      # eviction.
      - apiGroups: ['']
        apiVersions: [v1]
        operations: [CREATE]
        resources: [pods/eviction]
        scope: Namespaced
      - apiGroups: [apps]
        apiVersions: [v1]
        operations: [CREATE, UPDATE, DELETE]
        resources: [deployments, deployments/scale, statefulsets, statefulsets/scale]
        scope: Namespaced
      # Not their status: etcd-guard writes it, and must not wait for its own webhook.
      - apiGroups: [etcd-guard.io]
        apiVersions: [v1alpha1]
        operations: [CREATE, UPDATE, DELETE]
        resources: [etcdguards, exclusivelocks]
        scope: Namespaced
    # No objectSelector: an object whose label is removed would no longer be checked.
    namespaceSelector:
      matchExpressions:
        - key: etcd-guard.io/lock
          operator: In
          values: [enabled]
        # Exclude etcd-guard's own objects, even if their namespace has the label.
        - key: kubernetes.io/metadata.name
          operator: NotIn
          values: [etcd-guard]
    # Some requests are always allowed, whatever the locks say (docs/protect/locks.md#always-allowed). Each condition
    # excludes one kind that would otherwise hang while etcd-guard is down. A test compares the conditions with
    # etcd-guard's own list.
    matchConditions:
      - name: last-delete
        expression: >-
          request.operation != 'DELETE' || !has(oldObject.metadata.deletionTimestamp) ||
          !(request.userInfo.username in ['system:serviceaccount:kube-system:pod-garbage-collector', 'system:kube-controller-manager'] ||
          (request.userInfo.username.startsWith('system:node:') && 'system:nodes' in request.userInfo.groups))
      - name: mirror
        expression: >-
          request.operation != 'CREATE' || request.resource.resource != 'pods' || has(request.subResource) ||
          !(request.userInfo.username.startsWith('system:node:') && 'system:nodes' in request.userInfo.groups)
      - name: garbage
        expression: >-
          request.operation != 'DELETE' || !has(oldObject.metadata.ownerReferences) ||
          !(request.userInfo.username in ['system:serviceaccount:kube-system:generic-garbage-collector', 'system:kube-controller-manager'])
      - name: namespace
        expression: >-
          request.operation != 'DELETE' ||
          !(request.userInfo.username in ['system:serviceaccount:kube-system:namespace-controller', 'system:kube-controller-manager'])
      - name: volume
        expression: >-
          request.operation != 'UPDATE' || request.resource.resource != 'persistentvolumeclaims' ||
          (has(object.metadata.labels) ? object.metadata.labels : {}) != (has(oldObject.metadata.labels) ? oldObject.metadata.labels : {}) ||
          !(request.userInfo.username in ['system:serviceaccount:kube-system:persistent-volume-binder', 'system:kube-controller-manager',
          'system:kube-scheduler', 'system:serviceaccount:kube-system:kube-scheduler'])
      - name: finalizers
        expression: >-
          request.operation != 'UPDATE' || has(request.subResource) || !has(oldObject.metadata.deletionTimestamp) ||
          (has(object.metadata.labels) ? object.metadata.labels : {}) != (has(oldObject.metadata.labels) ? oldObject.metadata.labels : {}) ||
          !(request.userInfo.username in ['system:kube-controller-manager', 'system:kube-scheduler'] ||
          request.userInfo.username.startsWith('system:serviceaccount:kube-system:'))
    # The same object can be written in several API groups and versions.
    matchPolicy: Equivalent
    failurePolicy: Fail
    timeoutSeconds: 10
    # A denial is counted in the lock's status. A dry run writes nothing.
    sideEffects: NoneOnDryRun
  # Status updates fail open, so that kubelets and controllers can keep reporting while etcd-guard is down. During that
  # time, users can write the status too.
  - name: status.locks.etcd-guard.io
    admissionReviewVersions: [v1]
    clientConfig:
      service:
        name: etcd-guard
        namespace: etcd-guard
        path: /lock
        port: 443
    rules:
      - apiGroups: ['']
        apiVersions: [v1]
        operations: [UPDATE]
        resources: [pods/status, persistentvolumeclaims/status, services/status]
        scope: Namespaced
      - apiGroups: [apps]
        apiVersions: [v1]
        operations: [UPDATE]
        resources: [deployments/status, statefulsets/status]
        scope: Namespaced
    namespaceSelector:
      matchExpressions:
        - key: etcd-guard.io/lock
          operator: In
          values: [enabled]
        - key: kubernetes.io/metadata.name
          operator: NotIn
          values: [etcd-guard]
    matchPolicy: Equivalent
    failurePolicy: Ignore
    timeoutSeconds: 2
    sideEffects: NoneOnDryRun
