# Kubernetes 1.30 and newer: the API server asks about pods that look like etcd only. While no replica answers, all
# others can be deleted. What counts: etcd in the value of a label, or in the name, image or command of a container; its
# ports 2379 and 2380; ETCD_ variables. src/pods/signs.ts has the same for etcd-guard itself.
#
# With this component an etcd that has none of these is not protected until its pods are labelled
# etcd-guard.io/runs: etcd. Its EtcdGuard says so.
#
# It includes the component exclusive-locks-conditions.
#
# It adds to what match-conditions, hibernation and exclusive-locks have: list it after them. Only
# fail-for-etcd comes later.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
components:
  - ../exclusive-locks-conditions
patches:
  - path: etcd-only.yaml
    target:
      kind: ValidatingWebhookConfiguration
      name: etcd-guard
