apiVersion: etcd-guard.io/v1alpha1
kind: EtcdGuard
metadata:
  name: etcd
  namespace: etcd-control-plane
spec:
  selector:
    matchLabels:
      app.kubernetes.io/name: etcd-stand-in
  members:
    port: 2379
    runOn: Nodes
    tls:
      fromNode: true
  policy:
    # Transfer leadership for every caller, including a rolling update of the stand-ins.
    leader: HandOff
    # Until etcd-guard has reached this etcd cluster once, drains are allowed with a warning.
    unknown: AllowUntilSeen
