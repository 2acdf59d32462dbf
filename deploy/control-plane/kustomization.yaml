# kubectl apply -k deploy/control-plane
#
# For a kubeadm control plane with three nodes. First install etcd-guard with the component
# deploy/webhook/components/control-plane. For other control planes, including k3s, RKE2 and k0s, `etcd-guard init -n
# kube-system` prints the equivalent of both (docs/protect/control-plane.md).
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - 10-namespace.yaml
  - 20-stand-ins.yaml
  - 30-etcdguard.yaml
