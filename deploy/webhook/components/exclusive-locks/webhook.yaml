# While no replica answers, nothing of what is named here can be changed in namespaces labelled
# etcd-guard.io/lock: enabled, locked or not. To lift that, and all locks with it:
# kubectl delete validatingwebhookconfiguration etcd-guard-locks
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingWebhookConfiguration
metadata:
  name: etcd-guard-locks
  labels:
    app.kubernetes.io/name: etcd-guard
webhooks:
  - name: locks.etcd-guard.io
    clientConfig:
      # caBundle is written by etcd-guard. With cert-manager, annotate this object as its overlay does.
      service:
        name: etcd-guard
        namespace: etcd-guard
        path: /lock
        port: 443
    # Whatever else locks name in spec.resources has to be added here, with its subresources.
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
      # An eviction gets no other review: the delete that follows it skips webhooks.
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
      # Not their status, which is etcd-guard's own: it must not wait for itself.
      - apiGroups: [etcd-guard.io]
        apiVersions: [v1alpha1]
        operations: [CREATE, UPDATE, DELETE]
        resources: [etcdguards, exclusivelocks]
        scope: Namespaced
    # No objectSelector: a label that is taken off would take the object out of it.
    namespaceSelector:
      matchExpressions:
        - key: etcd-guard.io/lock
          operator: In
          values: [enabled]
        # Never etcd-guard's own objects, whatever labels their namespace is given.
        - key: kubernetes.io/metadata.name
          operator: NotIn
          values: [etcd-guard]
    # The same object can be written in several API groups and versions.
    matchPolicy: Equivalent
    failurePolicy: Fail
    timeoutSeconds: 10
    # A refusal is counted in the lock's status; a dry run writes nothing.
    sideEffects: NoneOnDryRun
    admissionReviewVersions: [v1]
  # What kubelets and controllers report. Ignore: while no replica answers, nodes and controllers go on
  # reporting, which keeps the cluster alive; people's writes to status then pass as well.
  - name: status.locks.etcd-guard.io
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
    admissionReviewVersions: [v1]
