# Kubernetes 1.30 and newer: the API server itself allows what no lock may stop, so that it passes while etcd-guard is
# down. List it after exclusive-locks; without that component it changes nothing.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
  - path: conditions.yaml
    target:
      kind: ValidatingWebhookConfiguration
      name: etcd-guard-locks
