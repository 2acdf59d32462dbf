# The example etcd cluster with five members. To combine components, write your own kustomization
# (deploy/etcd/README.md).
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - ../../../etcd
components:
  - ../../../etcd/components/five
