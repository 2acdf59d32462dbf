# The installation, as the chart renders it without values. deploy and the overlays build on it.
#
# Change 10-crd.yaml here, and the other manifests in deploy/chart/templates. Then run `npm run chart`.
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
  - 70-auto-protect.yaml
  - 80-deletion-protection.yaml
images:
  # To pull the image from your own registry, see deploy/components/private-registry.
  - name: etcd-guard
    newTag: 0.13.0
