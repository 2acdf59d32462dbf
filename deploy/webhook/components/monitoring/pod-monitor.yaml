# Rendered by `npm run chart` from deploy/chart/templates/components/monitoring/pod-monitor.yaml.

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
      # etcd's standard alerts, as in kube-prometheus-stack, take each job with "etcd" in its name for etcd.
      relabelings:
        - action: replace
          targetLabel: job
          replacement: quorum-guard
