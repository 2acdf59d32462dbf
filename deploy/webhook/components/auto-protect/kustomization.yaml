# Kubernetes 1.30 and newer: creates an EtcdGuard for each unprotected etcd cluster that a StatefulSet or an operator
# runs, and labels its namespace. docs/protect/auto-protect.md describes what is created, and how to opt out.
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
