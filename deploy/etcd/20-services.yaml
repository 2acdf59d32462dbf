# Gives each member a DNS name, such as etcd-0.etcd.etcd.svc. The names are published before the members are ready,
# because members must find each other to become ready.
apiVersion: v1
kind: Service
metadata:
  name: etcd
  namespace: etcd
  labels:
    app.kubernetes.io/name: etcd
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: etcd
  ports:
    - name: client
      port: 2379
    - name: peer
      port: 2380
---
# Clients connect to etcd-client.etcd.svc:2379, which routes only to ready members.
apiVersion: v1
kind: Service
metadata:
  name: etcd-client
  namespace: etcd
  labels:
    app.kubernetes.io/name: etcd
spec:
  selector:
    app.kubernetes.io/name: etcd
  ports:
    - name: client
      port: 2379
      targetPort: client
