# The example etcd cluster with TLS. Create the certificates first (deploy/etcd/components/tls). To combine components,
# write your own kustomization (deploy/etcd/README.md).
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - ../../../etcd
components:
  - ../../../etcd/components/tls
