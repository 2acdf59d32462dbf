# Who reaches etcd: its members each other, etcd-guard, this namespace, and pods anywhere that are
# labelled etcd-client: "true". Without a network plugin that enforces policies this changes nothing.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: etcd
  namespace: etcd
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: etcd
  policyTypes: [Ingress]
  ingress:
    - from:
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: etcd
      ports:
        - port: peer
          protocol: TCP
    - from:
        - podSelector: {}
        - namespaceSelector:
            matchLabels:
              kubernetes.io/metadata.name: etcd-guard
          podSelector:
            matchLabels:
              app.kubernetes.io/name: etcd-guard
        - namespaceSelector: {}
          podSelector:
            matchLabels:
              etcd-client: 'true'
      ports:
        - port: client
          protocol: TCP
    - from:
        - namespaceSelector: {}
          podSelector:
            matchLabels:
              app.kubernetes.io/name: prometheus
      ports:
        - port: metrics
          protocol: TCP
