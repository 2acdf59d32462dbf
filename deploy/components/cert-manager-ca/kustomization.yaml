# Annotates a webhook configuration for cert-manager's CA injector, if the overlay cert-manager is in use. The components
# that add a webhook configuration include this component. You need not list it.
#
# An overlay can't patch what your components add later. So it labels the main configuration, and the label is copied to
# the others. The annotation itself can't be copied, because a replacement fails if its source is missing.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
replacements:
  - source:
      kind: ValidatingWebhookConfiguration
      name: etcd-guard
      fieldPath: metadata.labels
    targets:
      - select: { kind: ValidatingWebhookConfiguration, name: etcd-guard-locks }
        fieldPaths: [metadata.labels]
      - select: { kind: MutatingWebhookConfiguration, name: etcd-guard-injection }
        fieldPaths: [metadata.labels]
# Unlike a patch, a transformer runs after the replacements.
transformers:
  - |
    apiVersion: builtin
    kind: PatchTransformer
    metadata:
      name: cert-manager-ca
    target:
      labelSelector: etcd-guard.io/ca=cert-manager
    patch: |
      apiVersion: admissionregistration.k8s.io/v1
      kind: ValidatingWebhookConfiguration
      metadata:
        name: etcd-guard
        annotations:
          cert-manager.io/inject-ca-from: etcd-guard/etcd-guard
