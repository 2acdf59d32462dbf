# The same as the chart value autoProtect.failurePolicy=Ignore. While etcd-guard is down, pods in the namespaces that
# auto-protect has labelled, and PVCs in all namespaces, are deleted without a check (docs/operate/guard-down.md).
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
replacements:
  # A replacement takes its value from an object. This webhook always fails open.
  - source:
      kind: ValidatingWebhookConfiguration
      name: etcd-guard
      fieldPath: webhooks.[name=advice.etcd-guard.io].failurePolicy
    targets:
      - select: { kind: ValidatingWebhookConfiguration, name: etcd-guard }
        # Each name is a regular expression.
        fieldPaths:
          - webhooks.[name=^pods.auto].failurePolicy
          - webhooks.[name=^claims].failurePolicy
  # Only FailForEtcd makes an exception for pods that Kubernetes is moving.
  - source:
      kind: ValidatingWebhookConfiguration
      name: etcd-guard
      fieldPath: webhooks.[name=pods.etcd-guard.io].failurePolicy
    targets:
      - select: { kind: ValidatingWebhookConfiguration, name: etcd-guard }
        fieldPaths:
          - webhooks.[name=other-pods.etcd-guard.io].failurePolicy
