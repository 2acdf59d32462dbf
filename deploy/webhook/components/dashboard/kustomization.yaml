# Creates the Grafana dashboard, as a ConfigMap with the label grafana_dashboard for Grafana's sidecar. The sidecar has
# to look in all namespaces (searchNamespace: ALL). Without the sidecar, import etcd-guard.json by hand.
#
# `npm run docs:metrics` generates etcd-guard.json from scripts/monitoring/dashboard.ts.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
configMapGenerator:
  - name: etcd-guard-dashboard
    namespace: etcd-guard
    files:
      - etcd-guard.json
    options:
      # No workload mounts this ConfigMap, so its name need not change with its content.
      disableNameSuffixHash: true
      labels:
        grafana_dashboard: '1'
        app.kubernetes.io/name: etcd-guard
