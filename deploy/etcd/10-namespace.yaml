apiVersion: v1
kind: Namespace
metadata:
  name: etcd
  labels:
    # With this label, etcd-guard checks pod deletions and evictions in this namespace.
    etcd-guard.io/protect: enabled
    pod-security.kubernetes.io/enforce: restricted
    pod-security.kubernetes.io/warn: restricted
