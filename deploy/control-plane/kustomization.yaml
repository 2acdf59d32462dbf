# kubectl apply -k deploy/control-plane
#
# For control planes by kubeadm with three nodes, after etcd-guard was given the component
# deploy/webhook/components/control-plane. etcd-guard init -n kube-system prints both for yours, k3s, RKE2 and
# k0s among them: docs/control-plane.md.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - 10-namespace.yaml
  - 20-stand-ins.yaml
  - 30-etcdguard.yaml
