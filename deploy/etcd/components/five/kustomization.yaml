# Five members, so that the cluster tolerates two failures. Use this only for a new cluster. To grow an existing
# cluster, add one member at a time (deploy/etcd/README.md).
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
  - path: statefulset.yaml
    target:
      kind: StatefulSet
      name: etcd
  - path: budget.yaml
    target:
      kind: PodDisruptionBudget
      name: etcd
