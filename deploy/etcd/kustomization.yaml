# kubectl apply -k deploy/etcd
#
# Install etcd-guard first, because it provides the EtcdGuard CRD. Requires Kubernetes 1.21 or newer; for older
# versions, use deploy/overlays/etcd/legacy. This file uses only fields that kustomize 2.0 supports.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - 10-namespace.yaml
  - 20-services.yaml
  - 30-statefulset.yaml
  - 40-network-policy.yaml
  - 50-etcdguard.yaml
images:
  - name: gcr.io/etcd-development/etcd
    newTag: v3.6.14
