# Creates a PodMonitor that scrapes every replica, ready or not, and the alerts, for the Prometheus operator.
# etcd-guard.rules.yml has the same alerts for a Prometheus without the operator.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
  - pod-monitor.yaml
  - prometheus-rule.yaml
