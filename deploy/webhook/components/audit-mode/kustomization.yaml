# etcd-guard allows every request, and only reports what it would deny (docs/install/audit-mode.md).
#
# List this component last, because it changes what the other components add. A kustomization's own patches run after
# its components. So if your patches set args, failurePolicy or validationActions, list this component in a second
# kustomization that includes yours.
#
# It requires no other component, because kustomize skips a patch whose target matches nothing.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
  - path: deployment.yaml
    target:
      kind: Deployment
      name: etcd-guard
  # The policies named auto-protect-* and ca-bundle restrict etcd-guard's own account, and keep denying.
  - target:
      kind: ValidatingAdmissionPolicy
      name: (deletion-protection|leader-floor)\.etcd-guard\.io
    patch: |-
      - op: replace
        path: /spec/failurePolicy
        value: Ignore
  - target:
      kind: ValidatingAdmissionPolicyBinding
      name: (deletion-protection|leader-floor)\.etcd-guard\.io
    patch: |-
      - op: replace
        path: /spec/validationActions
        value: [Warn, Audit]
  - path: deletion-protection-messages.yaml
    target:
      kind: ValidatingAdmissionPolicy
      name: deletion-protection\.etcd-guard\.io
  - path: leader-floor-messages.yaml
    target:
      kind: ValidatingAdmissionPolicy
      name: leader-floor\.etcd-guard\.io
  # This copy of deletion protection exists only to fail closed. The target selects the policy and its binding.
  - target:
      name: deletion-protection-or-missing-crd\.etcd-guard\.io
    patch: |-
      $patch: delete
      apiVersion: admissionregistration.k8s.io/v1
      kind: ValidatingAdmissionPolicy
      metadata:
        name: deletion-protection-or-missing-crd.etcd-guard.io
  # A trial must page nobody, and the alerts describe denials that audit mode never makes.
  - target:
      kind: PrometheusRule
      name: etcd-guard
    patch: |-
      $patch: delete
      apiVersion: monitoring.coreos.com/v1
      kind: PrometheusRule
      metadata:
        name: etcd-guard
# Unlike a patch, a replacement reaches every webhook without naming it. Its value has to come from an object, so it is
# taken from a webhook that always fails open.
replacements:
  - source:
      kind: ValidatingWebhookConfiguration
      name: etcd-guard
      fieldPath: webhooks.[name=advice.etcd-guard.io].failurePolicy
    targets:
      - select: { kind: ValidatingWebhookConfiguration, name: etcd-guard }
        fieldPaths: [webhooks.*.failurePolicy]
      - select: { kind: ValidatingWebhookConfiguration, name: etcd-guard-locks }
        fieldPaths: [webhooks.*.failurePolicy]
      - select: { kind: MutatingWebhookConfiguration, name: etcd-guard-injection }
        fieldPaths: [webhooks.*.failurePolicy]
