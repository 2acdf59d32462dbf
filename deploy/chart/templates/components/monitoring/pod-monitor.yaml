{{- if .Values.monitoring.enabled }}
# This is a PodMonitor because a ServiceMonitor would miss the last denials of a terminating replica, which has already
# left the Service. If your Prometheus selects PodMonitors by label, docs/operate/metrics.md shows how to add it. To pass the
# NetworkPolicy, Prometheus needs the label app.kubernetes.io/name: prometheus, which the operator sets.
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: etcd-guard
  namespace: etcd-guard
  labels:
    app.kubernetes.io/name: etcd-guard
    {{- include "etcd-guard.labels" . | nindent 4 }}
  {{- include "etcd-guard.annotations" (list .) | nindent 2 }}
spec:
  selector:
    matchLabels:
      app.kubernetes.io/name: etcd-guard
  podMetricsEndpoints:
    - port: metrics
      path: /metrics
      interval: 15s
      # Otherwise Prometheus renames the metrics' label "namespace", because the target has a label with the same name.
      honorLabels: true
      {{- if .Values.metricsAuth.enabled }}
      scheme: https
      tlsConfig:
        # Prometheus scrapes each pod by its IP address, so it has to be told the name in the certificate.
        serverName: etcd-guard.etcd-guard.svc
        ca:
          secret:
            name: etcd-guard-metrics-tls
            key: ca.crt
      authorization:
        credentials:
          name: etcd-guard-metrics-token
          key: token
      {{- end }}
      # etcd's standard alerts, as in kube-prometheus-stack, take each job with "etcd" in its name for etcd.
      relabelings:
        - action: replace
          targetLabel: job
          replacement: quorum-guard
{{- end }}
