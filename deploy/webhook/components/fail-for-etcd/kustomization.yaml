# Kubernetes 1.30 and newer: in namespaces that auto-protect has labelled, an outage of etcd-guard holds up etcd
# and nothing else. docs/operating.md#the-guard-is-down has what is refused meanwhile.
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
