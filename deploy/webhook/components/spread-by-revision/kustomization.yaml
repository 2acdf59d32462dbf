# Kubernetes 1.31 and newer: during a rollout, a new replica avoids only the node and zone of other new replicas.
# Otherwise the old and terminating pods count too, and can push both new replicas onto one node.
# Kubernetes 1.29 and 1.30 accept the field and ignore it.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
  - path: deployment.yaml
    target:
      kind: Deployment
      name: etcd-guard
