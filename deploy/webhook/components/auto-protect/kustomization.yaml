# Kubernetes 1.30 and newer: makes an EtcdGuard for each etcd of a StatefulSet or an operator that has none, and labels its namespace.
# docs/auto-protect.md has what is made, and how to say no.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
  - policy.yaml
  - rbac.yaml
patches:
  - path: deployment.yaml
    target:
      kind: Deployment
      name: etcd-guard
