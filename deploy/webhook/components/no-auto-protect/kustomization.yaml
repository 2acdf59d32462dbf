# Turns auto-protect off: an etcd cluster is protected only if you give it an EtcdGuard. The EtcdGuards that auto-protect
# has already created stay active, and kubectl apply does not remove its permissions (docs/protect/auto-protect.md).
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
        value: --auto-protect=false
  # The target selects the objects of 70-auto-protect.yaml. The patch's own kind and name are ignored.
  - target:
      name: etcd-guard-auto-protect|auto-protect-(guards|namespaces)\.etcd-guard\.io
    patch: |
      $patch: delete
      apiVersion: rbac.authorization.k8s.io/v1
      kind: ClusterRole
      metadata:
        name: etcd-guard-auto-protect
