# For servers before Kubernetes 1.25: PodDisruptionBudgets as policy/v1beta1, and a CRD without CEL. The
# oldest server it has been run on is 1.20. With a kubectl before 1.21 too, whose kustomize knows no
# "components" and no "resources" that are folders; newer ones say that "bases" is deprecated.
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
