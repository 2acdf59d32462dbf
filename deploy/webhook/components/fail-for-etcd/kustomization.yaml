# Kubernetes 1.30 and newer: an outage of etcd-guard holds up etcd's pods and PVCs in all protected namespaces, but not
# the controllers that heal the cluster. docs/guard-down.md has what is refused meanwhile.
#
# It needs the component match-conditions, and copies webhooks as the others have left them: list it after all of them,
# also after etcd-only.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
  - path: split.yaml
    target:
      kind: ValidatingWebhookConfiguration
      name: etcd-guard
