# Kubernetes 1.29 and newer: a priority level of its own for etcd-guard's requests to the API server. Without it they
# wait in workload-low with those of every other service account, while deletions wait for etcd-guard's answer.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
  - flow-schema.yaml
