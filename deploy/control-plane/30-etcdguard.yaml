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
    # Also for the Deployment, when it replaces its pods.
    leader: HandOff
    # Drains go through, with a warning, until etcd-guard has reached this etcd once.
    unknown: AllowUntilSeen
