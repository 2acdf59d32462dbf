# Lets etcd-guard read the Secrets of all namespaces, so that auto-protect can protect etcd clusters that require a
# client certificate or a password. docs/operate/security.md explains the risk.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
  - rbac.yaml
patches:
  - path: deployment.yaml
    target:
      kind: Deployment
      name: etcd-guard
