# etcd-guard from a registry of yours: put its name into deploy/components/private-registry first.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - ../../../webhook
components:
  - ../../../components/private-registry
