# Lets the pod garbage collector delete terminated pods without calling etcd-guard, for clusters that are shut down with
# all their nodes. Only the failure policy Fail needs this component. Without it, etcd's terminated pods then remain for
# as long as etcd-guard is down.
#
# The risk: if a Node object is deleted by mistake, the collector marks that node's pods as Failed and deletes them,
# although the machine still runs. etcd-guard does not check those deletions, even for etcd members.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
  - path: ended-pods.yaml
    target:
      kind: ValidatingWebhookConfiguration
      name: etcd-guard
