# While no replica answers, everything is let through instead of nothing. That is the moment when etcd
# may be about to lose its quorum: take this only where a stuck drain costs more than a lost cluster.
# Refusals are as strict as ever while a replica answers.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - ../../../webhook
patches:
  - path: ignore-failure.yaml
    target:
      kind: ValidatingWebhookConfiguration
      name: etcd-guard
