# While etcd-guard is down, pods and PVCs are deleted without a check, so etcd can lose its quorum and its data.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - ../../../webhook
components:
  - ../../../webhook/components/fail-open
