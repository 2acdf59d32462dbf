{{- if .Values.networkPolicy.enabled }}
# Allows ingress from the API server and Prometheus, and all egress. The policy has no effect unless your network plugin
# enforces NetworkPolicies.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: etcd-guard
  namespace: etcd-guard
  {{- include "etcd-guard.metadata" . | nindent 2 }}
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: etcd-guard
  policyTypes: [Ingress, Egress]
  ingress:
    # Admission requests are admitted from any source, because the API server's address differs between clusters. If you
    # know that address, add a "from" with an ipBlock. docs/operate/security.md describes what a forged request can do.
    - ports:
        - port: https
          protocol: TCP
    # By default, metrics are admitted from pods labelled as Prometheus, in any namespace. The kubelet's probes need no
    # rule, because traffic from the pod's own node is always allowed.
    - from:
        {{- toYaml .Values.networkPolicy.metricsFrom | nindent 8 }}
      ports:
        - port: metrics
          protocol: TCP
  egress:
    # The API server's port differs between clusters, and etcd may run in any namespace. Without this rule, any other
    # egress policy in this namespace would block etcd-guard. docs/operate/security.md shows how to narrow the rule.
    - {}
{{- end }}
