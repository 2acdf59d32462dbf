# Turns deletion protection off in the EtcdGuards that auto-protect creates, for clusters where automation deletes etcd
# with its data (docs/protect/deletion-protection.md). It does not change your own EtcdGuards.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
  - target:
      kind: Deployment
      name: etcd-guard
    patch: |
      - op: test
        path: /spec/template/spec/containers/0/name
        value: etcd-guard
      - op: add
        path: /spec/template/spec/containers/0/args/-
        value: --auto-protect-deletion-protection=false
  # The target selects the policy and its binding.
  - target:
      name: deletion-protection-or-missing-crd\.etcd-guard\.io
    patch: |
      $patch: delete
      apiVersion: admissionregistration.k8s.io/v1
      kind: ValidatingAdmissionPolicy
      metadata:
        name: deletion-protection-or-missing-crd.etcd-guard.io
