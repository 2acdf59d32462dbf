# For Kubernetes before 1.21, which has PodDisruptionBudgets only in policy/v1beta1. Also works with kubectl before
# 1.21.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
bases:
  - ../../../etcd
patchesJson6902:
  - path: budget-v1beta1.yaml
    target:
      group: policy
      version: v1
      kind: PodDisruptionBudget
      name: etcd
      namespace: etcd
