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
