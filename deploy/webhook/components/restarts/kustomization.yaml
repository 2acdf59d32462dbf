# Checks pod updates that stop a running pod, or restart etcd in it, like an eviction of that pod. These updates are a
# new image (kubectl set image pod/NAME), a new activeDeadlineSeconds, and a resize of a container whose resizePolicy is
# RestartContainer, also through the limits of its pod. A match condition keeps all other updates from etcd-guard.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
  - path: webhook.yaml
    target:
      kind: ValidatingWebhookConfiguration
      name: etcd-guard
# The failure policies follow those of the webhooks for pods, which an overlay or another component may have changed.
replacements:
  - source:
      kind: ValidatingWebhookConfiguration
      name: etcd-guard
      fieldPath: webhooks.[name=pods.etcd-guard.io].failurePolicy
    targets:
      - select: { kind: ValidatingWebhookConfiguration, name: etcd-guard }
        fieldPaths:
          - webhooks.[name=restarts.etcd-guard.io].failurePolicy
  - source:
      kind: ValidatingWebhookConfiguration
      name: etcd-guard
      fieldPath: webhooks.[name=other-pods.auto.etcd-guard.io].failurePolicy
    targets:
      - select: { kind: ValidatingWebhookConfiguration, name: etcd-guard }
        fieldPaths:
          - webhooks.[name=restarts.auto.etcd-guard.io].failurePolicy
