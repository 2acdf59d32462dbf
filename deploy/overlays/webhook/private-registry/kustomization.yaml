# Pulls etcd-guard from your own registry. First set the registry's name in deploy/components/private-registry.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - ../../../webhook
components:
  - ../../../components/private-registry
