# Renames the scrape job to quorum-guard, because etcd's standard alerts select each job with "etcd" in its name.
# List this component after monitoring.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
  - patch: |
      - op: test
        path: /spec/podMetricsEndpoints/0/port
        value: metrics
      - op: add
        path: /spec/podMetricsEndpoints/0/relabelings
        value:
          - action: replace
            targetLabel: job
            replacement: quorum-guard
    target:
      kind: PodMonitor
      name: etcd-guard
