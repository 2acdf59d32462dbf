# kubectl apply -k deploy
#
# For Kubernetes 1.30 and newer: deploy/webhook, plus components that let the API server make some decisions itself.
# While etcd-guard is down, pods that don't look like etcd can then still be deleted, and deletion protection still
# applies. To choose the components yourself, start from deploy/webhook, and list etcd-only after the others.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - webhook
components:
  - webhook/components/match-conditions
  - webhook/components/deletion-protection
  - webhook/components/spread-by-revision
  - webhook/components/etcd-only
