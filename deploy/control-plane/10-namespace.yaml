# A separate namespace, because deletions in kube-system must never depend on etcd-guard. The kubelet deletes and
# recreates a mirror pod there whenever the manifest of a static pod changes.
apiVersion: v1
kind: Namespace
metadata:
  name: etcd-control-plane
  labels:
    etcd-guard.io/protect: enabled
    # The level "baseline" does not allow hostNetwork.
    pod-security.kubernetes.io/enforce: privileged
    pod-security.kubernetes.io/warn: privileged
