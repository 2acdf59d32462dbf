# Kubernetes 1.30 and newer: terminating pods can finish while etcd-guard is down, since the API server itself allows
# their last DELETE. etcd-guard would allow it in any case, and is asked once less for each pod. Of changes to
# StatefulSets it is asked only about those that take pods.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
  - path: match-conditions.yaml
    target:
      kind: ValidatingWebhookConfiguration
      name: etcd-guard
