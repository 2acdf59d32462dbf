# Omits the fixed user and group ids, because OpenShift assigns ids to each namespace and rejects pods that request
# others.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
  - path: deployment.yaml
    target:
      kind: Deployment
      name: etcd-guard
