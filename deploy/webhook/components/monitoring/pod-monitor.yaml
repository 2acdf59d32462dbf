# A PodMonitor rather than a ServiceMonitor: a replica that is about to stop has left the Service
# already, and its last refusals are to be counted too. The operator selects monitors by label in many
# installations: add what yours asks for. Its Prometheus has to be labelled
# app.kubernetes.io/name: prometheus, as the operator does, to pass the NetworkPolicy.
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: etcd-guard
  namespace: etcd-guard
  labels:
    app.kubernetes.io/name: etcd-guard
spec:
  # The job is called etcd-guard, as the alerts expect.
  jobLabel: app.kubernetes.io/name
  selector:
    matchLabels:
      app.kubernetes.io/name: etcd-guard
  podMetricsEndpoints:
    - port: metrics
      path: /metrics
      interval: 15s
      # Or else etcd-guard's label namespace would be renamed, since targets have one too.
      honorLabels: true
