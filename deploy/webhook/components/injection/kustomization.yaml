# Adds the settings in an EtcdGuard's spec.inject to new etcd pods: files from ConfigMaps, a readiness gate, a longer
# grace period. docs/protect/injection.md describes the requirements, and what happens while etcd-guard is down.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
  - rbac.yaml
  - webhook.yaml
components:
  - ../../../components/cert-manager-ca
patches:
  - path: injection.yaml
    target:
      kind: Deployment
      name: etcd-guard
