# Kubernetes 1.30 and newer: the API server skips the lock webhook for requests that no lock may deny, so they succeed
# while etcd-guard is down. List this component after exclusive-locks. Without that component, it changes nothing.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
  - path: conditions.yaml
    target:
      kind: ValidatingWebhookConfiguration
      name: etcd-guard-locks
