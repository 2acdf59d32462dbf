# While etcd-guard is down, pod deletions and evictions are allowed without a check, so etcd can lose its quorum. Use
# this only where a blocked drain costs more than the loss of an etcd cluster. While etcd-guard is up, nothing changes.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - ../../../webhook
patches:
  - path: ignore-failure.yaml
    target:
      kind: ValidatingWebhookConfiguration
      name: etcd-guard
