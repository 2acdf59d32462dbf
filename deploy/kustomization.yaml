# kubectl apply -k deploy
#
# For Kubernetes 1.30 and newer: deploy/webhook, with what lets the API server decide by itself. Then an outage of
# etcd-guard holds up etcd, and no other pod, and deletion protection holds without it. To choose components yourself,
# take deploy/webhook and list etcd-only as the last one.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - webhook
components:
  - webhook/components/match-conditions
  - webhook/components/deletion-protection
  - webhook/components/spread-by-revision
  - webhook/components/etcd-only
