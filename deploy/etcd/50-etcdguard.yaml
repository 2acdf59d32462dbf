# To stop all members on purpose, first suspend this EtcdGuard (docs/operate/remove-etcd.md):
# kubectl patch etcdguard etcd -n etcd --type=merge -p '{"spec":{"suspend":true}}'
apiVersion: etcd-guard.io/v1alpha1
kind: EtcdGuard
metadata:
  name: etcd
  namespace: etcd
  annotations:
    # If you copy this into a chart: deletion protection denies this object's deletion, which would stop helm uninstall.
    helm.sh/resource-policy: keep
spec:
  selector:
    matchLabels:
      app.kubernetes.io/name: etcd
  members:
    port: 2379
