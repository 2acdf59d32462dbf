# With auto-protect: lets etcd-guard read the Secrets of all namespaces, for etcds that ask for a certificate or a
# password. docs/security.md says what that means.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
  - rbac.yaml
patches:
  - path: deployment.yaml
    target:
      kind: Deployment
      name: etcd-guard
