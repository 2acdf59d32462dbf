# kubectl apply -k deploy/webhook
#
# For Kubernetes 1.25 and newer; before that, and with a kubectl before 1.21: deploy/overlays/webhook/legacy.
# 1.25 itself does not know unhealthyPodEvictionPolicy: kubectl apply --validate=warn -k deploy/webhook.
# Only fields that every kustomize since 2.0 knows, the one inside kubectl 1.14 to 1.20 included.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - 10-crd.yaml
  - 20-rbac.yaml
  - 25-roles.yaml
  - 30-service.yaml
  - 40-deployment.yaml
  - 50-network-policy.yaml
  - 60-webhook.yaml
images:
  # To take it from a registry of yours, see deploy/components/private-registry.
  - name: etcd-guard
    newTag: 0.5.0
