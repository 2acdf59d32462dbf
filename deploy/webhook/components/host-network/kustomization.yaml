# Runs the replicas on the host network, for API servers that can reach nodes but not pods, as in some managed clusters
# with a custom network plugin. The drawbacks:
#
# - NetworkPolicies don't apply. Your firewall must admit the control plane, and no other client, to port 10443 of the
#   nodes.
# - The namespace needs the Pod Security level "privileged".
# - Each replica needs a separate node, on which ports 10443 and 10080 are free.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
  - path: deployment.yaml
    target:
      kind: Deployment
      name: etcd-guard
  - path: namespace.yaml
    target:
      kind: Namespace
      name: etcd-guard
