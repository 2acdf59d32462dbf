# The API server sends the deletion of every pod in a protected namespace to etcd-guard, also if the pod does not look
# like etcd (docs/reference/webhooks.md#what-looks-like-etcd). While etcd-guard is down, every pod there then counts as
# etcd's, so its deletion is denied (docs/operate/guard-down.md).
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
  - path: conditions.yaml
    target:
      kind: ValidatingWebhookConfiguration
      name: etcd-guard
