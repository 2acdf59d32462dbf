# TLS between members and for clients, with client certificates asked for on both. Three Secrets of
# type kubernetes.io/tls with a ca.crt each have to be there before the members start:
#
#   etcd-peer-tls     what members show each other
#   etcd-server-tls   what members show clients
#   etcd-client-tls   what etcd-guard shows members, and you with etcdctl
#
# make-certificates.sh beside this file makes them with openssl; certificates.yaml has cert-manager
# make them (kubectl apply -f). For a new cluster: the members of an existing one can't change from
# http to https all at once.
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
