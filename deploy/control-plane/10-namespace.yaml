# One of its own: kube-system must never wait for etcd-guard. A static pod's mirror there is deleted and made anew
# whenever its manifest changes.
apiVersion: v1
kind: Namespace
metadata:
  name: etcd-control-plane
  labels:
    etcd-guard.io/protect: enabled
    # The network of the node is more than "baseline" allows.
    pod-security.kubernetes.io/enforce: privileged
    pod-security.kubernetes.io/warn: privileged
