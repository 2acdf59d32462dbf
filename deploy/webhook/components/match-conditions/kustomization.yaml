# Kubernetes 1.30 and newer: the API server skips the webhook for the final DELETE of a terminating pod, which
# etcd-guard always allows. Pods can then finish terminating while etcd-guard is down, and each deletion needs one
# review fewer. The API server also skips the webhook for StatefulSet changes that can't delete several pods at once.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
  - path: match-conditions.yaml
    target:
      kind: ValidatingWebhookConfiguration
      name: etcd-guard
