# The example etcd cluster without the EtcdGuard and the namespace's label, because auto-protect creates both.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - ../../../etcd
patches:
  - patch: |-
      $patch: delete
      apiVersion: etcd-guard.io/v1alpha1
      kind: EtcdGuard
      metadata:
        name: etcd
        namespace: etcd
  - patch: |-
      - op: remove
        path: /metadata/labels/etcd-guard.io~1protect
    target:
      kind: Namespace
