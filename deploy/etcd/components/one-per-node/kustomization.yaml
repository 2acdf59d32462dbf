# For production: never schedules two members on the same node, even if a member then stays Pending.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
  - path: required.yaml
    target:
      kind: StatefulSet
      name: etcd
