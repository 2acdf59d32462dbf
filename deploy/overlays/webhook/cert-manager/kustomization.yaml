# Lets cert-manager issue the serving certificate and write the caBundle. Install cert-manager first.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - ../../../webhook
  - certificate.yaml
components:
  - ../../../webhook/components/given-certificate
patches:
  # The label lets deploy/components/cert-manager-ca annotate the configurations that your components add.
  - patch: |
      apiVersion: admissionregistration.k8s.io/v1
      kind: ValidatingWebhookConfiguration
      metadata:
        name: etcd-guard
        labels:
          etcd-guard.io/ca: cert-manager
        annotations:
          cert-manager.io/inject-ca-from: etcd-guard/etcd-guard
