# While etcd-guard is down, only PodDisruptionBudgets limit evictions, so drains continue in protected namespaces. An
# etcd cluster without a PDB can then lose its quorum; `etcd-guard init` prints a PDB if there is none. Plain deletions
# of members are still denied. While etcd-guard is up, nothing changes.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
  - path: evictions.yaml
    target:
      kind: ValidatingWebhookConfiguration
      name: etcd-guard
