# Kubernetes 1.30 and newer: while etcd-guard is down, the API server denies the deletion of etcd's pods and PVCs in all
# protected namespaces, except for the controllers that repair the cluster. docs/operate/guard-down.md lists what is denied.
#
# It requires the component match-conditions. It copies webhooks that other components change, so list it after them,
# including etcd-only. Only audit-mode comes later.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
  - path: split.yaml
    target:
      kind: ValidatingWebhookConfiguration
      name: etcd-guard
