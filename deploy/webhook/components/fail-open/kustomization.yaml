# The same as the chart value failurePolicy=Ignore. While etcd-guard is down, pods and PVCs are deleted without a check,
# so etcd can lose its quorum and its data (docs/operate/guard-down.md). Use this only where a blocked drain costs more
# than the loss of an etcd cluster. While etcd-guard is up, nothing changes.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
# A replacement takes its value from an object. The webhook advice always fails open.
replacements:
  - source:
      kind: ValidatingWebhookConfiguration
      name: etcd-guard
      fieldPath: webhooks.[name=advice.etcd-guard.io].failurePolicy
    targets:
      - select: { kind: ValidatingWebhookConfiguration, name: etcd-guard }
        fieldPaths: [webhooks.*.failurePolicy]
