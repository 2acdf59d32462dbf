# kubectl apply -k deploy/webhook
#
# For Kubernetes 1.25 and newer. With an older version, or with kubectl before 1.21, use deploy/overlays/webhook/legacy.
# Kubernetes 1.25 does not know unhealthyPodEvictionPolicy, so run: kubectl apply --validate=warn -k deploy/webhook
#
# This file uses only fields that kustomize 2.0 supports, which is the version in kubectl 1.14 to 1.20.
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
  # To pull the image from your own registry, see deploy/components/private-registry.
  - name: etcd-guard
    newTag: 0.10.0
