# kubectl apply -k deploy/etcd
#
# Install etcd-guard first, because it provides the EtcdGuard CRD.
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
