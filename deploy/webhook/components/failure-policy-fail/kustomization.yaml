# The same as the chart value autoProtect.failurePolicy=Fail. While etcd-guard is down, all evictions and PVC deletions
# in protected namespaces are denied, whatever the names of the pods and PVCs are (docs/operate/guard-down.md).
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
  # The overlay fail-open changes this field, from which the first replacement takes its value.
  - target:
      kind: ValidatingWebhookConfiguration
      name: etcd-guard
    patch: |
      - op: test
        path: /webhooks/4/name
        value: pods.auto.etcd-guard.io
      - op: replace
        path: /webhooks/4/failurePolicy
        value: Fail
# Each name in a target is a regular expression, so the webhook of the component restarts need not exist.
replacements:
  - source:
      kind: ValidatingWebhookConfiguration
      name: etcd-guard
      fieldPath: webhooks.[name=pods.auto.etcd-guard.io].failurePolicy
    targets:
      - select: { kind: ValidatingWebhookConfiguration, name: etcd-guard }
        fieldPaths:
          - webhooks.[name=(pods|claims|restarts).auto].failurePolicy
  # In namespaces that you have labelled yourself, all requests about pods and PVCs get the same policy.
  - source:
      kind: ValidatingWebhookConfiguration
      name: etcd-guard
      fieldPath: webhooks.[name=pods.etcd-guard.io].failurePolicy
    targets:
      - select: { kind: ValidatingWebhookConfiguration, name: etcd-guard }
        fieldPaths:
          - webhooks.[name=(pods|claims).etcd-guard.io].failurePolicy
