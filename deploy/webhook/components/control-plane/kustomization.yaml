# For kubeadm control planes (deploy/control-plane): runs etcd-guard as root on the control-plane nodes, and connects to
# their etcd with kubeadm's client certificate. The container has no capabilities, but can read the files in
# /etc/kubernetes/pki/etcd, which give access to all of the cluster's data.
#
# k3s, RKE2 and k0s use other files. For those, `etcd-guard init -n kube-system` prints the equivalent settings.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
  - path: deployment.yaml
    target:
      kind: Deployment
      name: etcd-guard
  - path: namespace.yaml
    target:
      kind: Namespace
      name: etcd-guard
  # A strategic merge patch keeps the volumes that other components and overlays add.
  - patch: |
      apiVersion: apps/v1
      kind: Deployment
      metadata:
        name: etcd-guard
        namespace: etcd-guard
      spec:
        template:
          spec:
            affinity:
              nodeAffinity:
                # With a preferred affinity, replicas would run on workers if the cluster has over 100 nodes, or if
                # the control-plane nodes are full.
                requiredDuringSchedulingIgnoredDuringExecution:
                  nodeSelectorTerms:
                    - matchExpressions:
                        - key: node-role.kubernetes.io/control-plane
                          operator: Exists
                    # Also accept the workers of EKS, GKE and AKS, because those clusters have no control-plane nodes.
                    - matchExpressions:
                        - key: eks.amazonaws.com/nodegroup
                          operator: Exists
                    - matchExpressions:
                        - key: cloud.google.com/gke-boot-disk
                          operator: Exists
                    - matchExpressions:
                        - key: kubernetes.azure.com/agentpool
                          operator: Exists
            # This list replaces the tolerations of 40-deployment.yaml, so its first two entries repeat them.
            tolerations:
              - key: node.kubernetes.io/not-ready
                operator: Exists
                effect: NoExecute
                tolerationSeconds: 30
              - key: node.kubernetes.io/unreachable
                operator: Exists
                effect: NoExecute
                tolerationSeconds: 30
              - key: node-role.kubernetes.io/control-plane
                operator: Exists
              - key: node-role.kubernetes.io/master
                operator: Exists
              - key: node-role.kubernetes.io/etcd
                operator: Exists
              - key: CriticalAddonsOnly
                operator: Exists
            securityContext:
              runAsNonRoot: false
              runAsUser: 0
              runAsGroup: 0
              # With SELinux, a container needs this type to read the node's files.
              seLinuxOptions:
                type: spc_t
            containers:
              - name: etcd-guard
                volumeMounts:
                  - name: node-etcd
                    mountPath: /etc/etcd-guard/node
                    readOnly: true
            volumes:
              # Mount the directory, because a mount of a single file would keep the old certificate after a renewal.
              - name: node-etcd
                hostPath:
                  path: /etc/kubernetes/pki/etcd
                  # With the type Directory, a rollout would hang on a node that lacks this directory.
                  type: DirectoryOrCreate
