# Installs an admission policy in the API server that protects the leader while etcd-guard is down. One replica labels
# each member's pod with its role, and the policy denies the deletion of the pod that is labelled leader.
# docs/operate/guard-down.md#fallback-policy describes what the policy does not cover.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
  - policy.yaml
  - rbac.yaml
patches:
  - path: role-labels.yaml
    target:
      kind: Deployment
      name: etcd-guard
