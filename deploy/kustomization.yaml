# kubectl apply -k deploy
#
# Installs etcd-guard on Kubernetes 1.30 and newer. docs/install/kustomize.md shows how to change the installation.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - webhook
