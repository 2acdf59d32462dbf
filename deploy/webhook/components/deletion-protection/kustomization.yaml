# Kubernetes 1.30 and newer: the part of deletion protection that the API server enforces by itself, also while
# etcd-guard is down. It does nothing until an EtcdGuard sets policy.deletionProtection (docs/protect/deletion-protection.md).
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
  - policy.yaml
