# The peer port admits only the members. The client port admits this namespace, etcd-guard, and pods in any namespace
# that have the label etcd-client: "true". The policy has no effect unless your network plugin enforces NetworkPolicies.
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
