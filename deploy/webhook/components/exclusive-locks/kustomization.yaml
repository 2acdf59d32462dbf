# Enables ExclusiveLocks, which allow only the listed actors to change objects with certain labels. docs/protect/locks.md
# describes how to use them, what is always allowed, and how to remove them. Without this component, the API server does
# not call etcd-guard for locks.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
  - crd.yaml
  - rbac.yaml
  - webhook.yaml
components:
  - ../../../components/cert-manager-ca
patches:
  - path: exclusive-locks.yaml
    target:
      kind: Deployment
      name: etcd-guard
