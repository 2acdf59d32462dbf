# While no replica answers, evictions are left to the PodDisruptionBudgets. Drains then go on in protected namespaces,
# and an etcd without a PDB may lose its quorum: etcd-guard init prints one where it is missing. Deletions of members
# are refused as ever. While a replica answers, it makes no difference.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
  - path: evictions.yaml
    target:
      kind: ValidatingWebhookConfiguration
      name: etcd-guard
