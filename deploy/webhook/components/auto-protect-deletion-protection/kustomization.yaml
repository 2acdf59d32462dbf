# Turns on deletion protection in the EtcdGuards that auto-protect creates (docs/protect/deletion-protection.md).
#
# It requires the component deletion-protection. deploy/kustomization.yaml includes that component; otherwise list it
# before this one. This component copies that component's policy, so your own patches must change both policies.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
  - policy.yaml
patches:
  - path: deployment.yaml
    target:
      kind: Deployment
      name: etcd-guard
  # This patch changes nothing, but fails if the component deletion-protection is missing. Including that component here
  # would conflict with deploy/kustomization.yaml, which includes it too.
  - patch: |-
      apiVersion: admissionregistration.k8s.io/v1
      kind: ValidatingAdmissionPolicyBinding
      metadata:
        name: deletion-protection.etcd-guard.io
replacements:
  - source:
      kind: ValidatingAdmissionPolicy
      name: deletion-protection.etcd-guard.io
      fieldPath: spec.matchConditions
    targets:
      - select:
          kind: ValidatingAdmissionPolicy
          name: deletion-protection-or-missing-crd.etcd-guard.io
        fieldPaths: [spec.matchConditions]
  - source:
      kind: ValidatingAdmissionPolicy
      name: deletion-protection.etcd-guard.io
      fieldPath: spec.variables
    targets:
      - select:
          kind: ValidatingAdmissionPolicy
          name: deletion-protection-or-missing-crd.etcd-guard.io
        fieldPaths: [spec.variables]
  - source:
      kind: ValidatingAdmissionPolicy
      name: deletion-protection.etcd-guard.io
      fieldPath: spec.validations
    targets:
      - select:
          kind: ValidatingAdmissionPolicy
          name: deletion-protection-or-missing-crd.etcd-guard.io
        fieldPaths: [spec.validations]
