# Sets the image names, tags and pull secret, for clusters that can't reach a public registry. Replace the example
# values below with your own, and then run:
#
#   kubectl apply -k deploy/overlays/webhook/private-registry
#   kubectl apply -k deploy/overlays/etcd/private-registry
#
# The pull secret must exist in the namespaces etcd-guard and etcd:
#
#   kubectl create secret docker-registry registry -n etcd-guard --docker-server=… --docker-username=… --docker-password=…
#
# If your cluster needs no pull secret, remove the patch.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
images:
  - name: etcd-guard
    newName: registry.example.com/etcd-guard
    newTag: 0.13.0
  - name: gcr.io/etcd-development/etcd
    newName: registry.example.com/etcd
    newTag: v3.6.14
  - name: registry.k8s.io/pause
    newName: registry.example.com/pause
    newTag: '3.10'
patches:
  - path: pull-secret.yaml
    target:
      kind: Deployment|StatefulSet
