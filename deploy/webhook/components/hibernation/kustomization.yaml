# Kubernetes 1.30 and newer: lets the pod garbage collector delete terminated pods without calling etcd-guard, for
# clusters that are shut down with all their nodes. Without it, the pods that etcd-guard checks stay for as long as no
# replica responds.
#
# The price: if a Node object is deleted by mistake, the collector marks its pods as Failed and deletes them, though
# their machine runs on. etcd-guard is not asked about etcd members among them.
#
# It includes the component match-conditions. If that is listed as well, list this one after it.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
components:
  # Its conditions are added to.
  - ../match-conditions
patches:
  - path: ended-pods.yaml
    target:
      kind: ValidatingWebhookConfiguration
      name: etcd-guard
