# Lets cert-manager issue the serving certificate and write the caBundle. Install cert-manager first.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - ../../../webhook
  - certificate.yaml
components:
  - ../../../webhook/components/given-certificate
patches:
  - path: webhook.yaml
    target:
      kind: ValidatingWebhookConfiguration
      name: etcd-guard
