# Enables TLS for peers and clients, and requires client certificates from both. Before the members start, these Secrets
# of type kubernetes.io/tls must exist, each with a ca.crt:
#
#   etcd-peer-tls     the certificate that members present to each other
#   etcd-server-tls   the certificate that members present to clients
#   etcd-client-tls   the client certificate for etcd-guard and etcdctl
#
# Create the Secrets with make-certificates.sh (openssl), or apply certificates.yaml (cert-manager).
#
# Use this only for a new cluster: the members of an existing cluster can't switch from http to https all at once.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
  - secrets-role.yaml
patches:
  - path: statefulset.yaml
    target:
      kind: StatefulSet
      name: etcd
  - path: etcdguard.yaml
    target:
      kind: EtcdGuard
      name: etcd
