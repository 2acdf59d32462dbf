# Kubernetes 1.30 and newer: checks pod updates that stop a running pod, or restart etcd in it, like an eviction of that
# pod. These updates are a new image (kubectl set image pod/NAME), a new activeDeadlineSeconds, and a resize of a
# container whose resizePolicy is RestartContainer, also through the limits of its pod.
#
# Match conditions keep all other pod updates from reaching etcd-guard. Older API servers ignore the conditions and send
# every pod update, which makes those updates a little slower.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
  - path: webhook.yaml
    target:
      kind: ValidatingWebhookConfiguration
      name: etcd-guard
