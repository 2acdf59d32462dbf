# Kubernetes 1.30 and newer: the API server sends a pod deletion to etcd-guard only if the pod looks like etcd, so other
# pods can be deleted while etcd-guard is down. A pod looks like etcd if it has "etcd" in a label value or in a
# container's name, image or command, declares port 2379 or 2380, or sets an ETCD_ variable. etcd-guard uses the same
# test (src/pods/signs.ts).
#
# An etcd cluster with none of these signs is not protected until you label its pods etcd-guard.io/runs: etcd. Its
# EtcdGuard reports that.
#
# This component includes exclusive-locks-conditions. List it after match-conditions, hibernation and exclusive-locks,
# because it extends them. Only fail-for-etcd and audit-mode come later.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
components:
  - ../exclusive-locks-conditions
patches:
  - path: etcd-only.yaml
    target:
      kind: ValidatingWebhookConfiguration
      name: etcd-guard
