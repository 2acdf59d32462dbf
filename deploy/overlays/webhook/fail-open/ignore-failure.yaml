apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingWebhookConfiguration
metadata:
  name: etcd-guard
webhooks:
  - name: pods.etcd-guard.io
    failurePolicy: Ignore
