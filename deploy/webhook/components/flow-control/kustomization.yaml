# Gives etcd-guard's requests to the API server their own priority level. Without it they queue in workload-low with
# those of every other service account, while deletions wait for etcd-guard's response.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
  - flow-schema.yaml
