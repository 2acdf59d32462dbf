# The API server sends the deletion of every pod in a protected namespace to etcd-guard, also if the pod does not look
# like etcd (docs/reference/webhooks.md#what-looks-like-etcd). While etcd-guard is down, no pod can then be deleted in a
# namespace that you have labelled yourself.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
  - path: conditions.yaml
    target:
      kind: ValidatingWebhookConfiguration
      name: etcd-guard
