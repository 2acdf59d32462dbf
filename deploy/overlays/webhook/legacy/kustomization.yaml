# For Kubernetes 1.20 to 1.24: the PodDisruptionBudget uses policy/v1beta1, and the CRD has no CEL rules.
#
# This file uses "bases", because kubectl before 1.21 supports neither "components" nor directories in "resources".
# Newer versions of kubectl warn that "bases" is deprecated.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
bases:
  - ../../../webhook
patchesJson6902:
  - path: crd-without-cel.yaml
    target:
      group: apiextensions.k8s.io
      version: v1
      kind: CustomResourceDefinition
      name: etcdguards.etcd-guard.io
  - path: budget-v1beta1.yaml
    target:
      group: policy
      version: v1
      kind: PodDisruptionBudget
      name: etcd-guard
      namespace: etcd-guard
