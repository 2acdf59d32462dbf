# Runs the replicas on the host network, for API servers that can reach nodes but not pods, as in some managed clusters
# with a custom network plugin. The drawbacks:
#
# - No NetworkPolicy holds there. Firewalls have to let the control plane reach port 10443 of the nodes, and no other client.
# - The namespace may no longer be restricted by Pod Security.
# - Each replica needs a node of its own, on which 10443 and 10080 are free.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
  - path: deployment.yaml
    target:
      kind: Deployment
      name: etcd-guard
  - patch: |
      apiVersion: apps/v1
      kind: Deployment
      metadata:
        name: etcd-guard
      spec:
        template:
          spec:
            containers:
              - name: etcd-guard
                env:
                  - name: SERVICE_LISTEN
                    $patch: delete
    target:
      kind: Deployment
      name: etcd-guard
  - path: namespace.yaml
    target:
      kind: Namespace
      name: etcd-guard
