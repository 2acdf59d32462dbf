# Creates the Grafana dashboard, as a ConfigMap with the label grafana_dashboard for Grafana's sidecar. The sidecar has
# to look in all namespaces (searchNamespace: ALL). Without the sidecar, import etcd-guard.json by hand.
#
# That file is made by `npm run docs:metrics` of scripts/monitoring/dashboard.ts.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
configMapGenerator:
  - name: etcd-guard-dashboard
    namespace: etcd-guard
    files:
      - etcd-guard.json
    options:
      # Always the same name: nothing that runs refers to it.
      disableNameSuffixHash: true
      labels:
        grafana_dashboard: '1'
        app.kubernetes.io/name: etcd-guard
