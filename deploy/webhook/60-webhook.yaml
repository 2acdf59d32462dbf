# While etcd-guard is down, pods in namespaces labelled etcd-guard.io/protect: enabled can't be deleted or evicted
# (docs/operate/guard-down.md). The following command ends that, and all other denials except those of deletion protection.
# Before Kubernetes 1.30, omit the last argument.
# kubectl delete --ignore-not-found validatingwebhookconfiguration/etcd-guard validatingwebhookconfiguration/etcd-guard-locks mutatingwebhookconfiguration/etcd-guard-injection validatingadmissionpolicybinding/leader-floor.etcd-guard.io
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingWebhookConfiguration
metadata:
  name: etcd-guard
  labels:
    app.kubernetes.io/name: etcd-guard
webhooks:
  - name: pods.etcd-guard.io
    clientConfig:
      # caBundle is written by etcd-guard, or by cert-manager.
      service:
        name: etcd-guard
        namespace: etcd-guard
        path: /validate
        port: 443
    rules:
      - apiGroups: ['']
        apiVersions: [v1]
        operations: [DELETE]
        resources: [pods]
        scope: Namespaced
      # Evictions need their own rule, because the API server calls no webhook for the deletion that follows an
      # eviction.
      - apiGroups: ['']
        apiVersions: [v1]
        operations: [CREATE]
        resources: [pods/eviction]
        scope: Namespaced
    # No objectSelector: it would be matched against the Eviction, which has no labels.
    namespaceSelector:
      matchExpressions:
        - key: etcd-guard.io/protect
          operator: In
          values: [enabled]
        # Exclude etcd-guard's own pods, even if their namespace has the label.
        - key: kubernetes.io/metadata.name
          operator: NotIn
          values: [etcd-guard]
    matchPolicy: Equivalent
    failurePolicy: Fail
    timeoutSeconds: 10
    # An allowed deletion writes a reservation to the EtcdGuard's status. A dry run writes nothing.
    sideEffects: NoneOnDryRun
    admissionReviewVersions: [v1]
  # Checks StatefulSet changes that delete several pods at once. It can fail open, because the webhook above still
  # checks the deletion of each pod.
  - name: statefulsets.etcd-guard.io
    clientConfig:
      service:
        name: etcd-guard
        namespace: etcd-guard
        path: /statefulsets
        port: 443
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
    namespaceSelector:
      matchExpressions:
        - key: etcd-guard.io/protect
          operator: In
          values: [enabled]
        - key: kubernetes.io/metadata.name
          operator: NotIn
          values: [etcd-guard]
    matchPolicy: Equivalent
    failurePolicy: Ignore
    timeoutSeconds: 5
    # A denial creates an Event, except in a dry run.
    sideEffects: NoneOnDryRun
    admissionReviewVersions: [v1]
  # Checks the deletion of PVCs. It fails open, so that the PVCs of other workloads don't depend on etcd-guard. If a
  # member's PVC is deleted while etcd-guard is down, the pod webhook later takes that into account.
  - name: claims.etcd-guard.io
    clientConfig:
      service:
        name: etcd-guard
        namespace: etcd-guard
        path: /claims
        port: 443
    rules:
      - apiGroups: ['']
        apiVersions: [v1]
        operations: [DELETE]
        resources: [persistentvolumeclaims]
        scope: Namespaced
    namespaceSelector:
      matchExpressions:
        - key: etcd-guard.io/protect
          operator: In
          values: [enabled]
        - key: kubernetes.io/metadata.name
          operator: NotIn
          values: [etcd-guard]
    matchPolicy: Equivalent
    failurePolicy: Ignore
    timeoutSeconds: 10
    # An allowed deletion writes a reservation to the EtcdGuard's status. A dry run writes nothing.
    sideEffects: NoneOnDryRun
    admissionReviewVersions: [v1]
  # Warns if an EtcdGuard or ExclusiveLock needs a component that is not installed, and denies a change that makes an
  # EtcdGuard invalid. It matches only these two kinds, so it needs no namespaceSelector.
  - name: advice.etcd-guard.io
    clientConfig:
      service:
        name: etcd-guard
        namespace: etcd-guard
        path: /advice
        port: 443
    rules:
      - apiGroups: [etcd-guard.io]
        apiVersions: [v1alpha1]
        operations: [CREATE, UPDATE]
        resources: [etcdguards, exclusivelocks]
        scope: Namespaced
    matchPolicy: Equivalent
    failurePolicy: Ignore
    timeoutSeconds: 2
    sideEffects: None
    admissionReviewVersions: [v1]
  # The webhooks for pods, StatefulSets and PVCs again, for namespaces that auto-protect has labelled. They fail open,
  # because the owners of these namespaces did not ask for protection. components/fail-for-etcd changes that.
  - name: pods.auto.etcd-guard.io
    clientConfig:
      service:
        name: etcd-guard
        namespace: etcd-guard
        path: /validate
        port: 443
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
    namespaceSelector:
      matchExpressions:
        - key: etcd-guard.io/protect
          operator: In
          values: [auto]
        - key: kubernetes.io/metadata.name
          operator: NotIn
          values: [etcd-guard]
    matchPolicy: Equivalent
    failurePolicy: Ignore
    timeoutSeconds: 10
    sideEffects: NoneOnDryRun
    admissionReviewVersions: [v1]
  - name: statefulsets.auto.etcd-guard.io
    clientConfig:
      service:
        name: etcd-guard
        namespace: etcd-guard
        path: /statefulsets
        port: 443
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
    namespaceSelector:
      matchExpressions:
        - key: etcd-guard.io/protect
          operator: In
          values: [auto]
        - key: kubernetes.io/metadata.name
          operator: NotIn
          values: [etcd-guard]
    matchPolicy: Equivalent
    failurePolicy: Ignore
    timeoutSeconds: 5
    sideEffects: NoneOnDryRun
    admissionReviewVersions: [v1]
  - name: claims.auto.etcd-guard.io
    clientConfig:
      service:
        name: etcd-guard
        namespace: etcd-guard
        path: /claims
        port: 443
    rules:
      - apiGroups: ['']
        apiVersions: [v1]
        operations: [DELETE]
        resources: [persistentvolumeclaims]
        scope: Namespaced
    namespaceSelector:
      matchExpressions:
        - key: etcd-guard.io/protect
          operator: In
          values: [auto]
        - key: kubernetes.io/metadata.name
          operator: NotIn
          values: [etcd-guard]
    matchPolicy: Equivalent
    failurePolicy: Ignore
    timeoutSeconds: 10
    sideEffects: NoneOnDryRun
    admissionReviewVersions: [v1]
