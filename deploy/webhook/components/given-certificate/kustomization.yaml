# Serves a certificate that you issue and renew, from the Secret etcd-guard-serving (tls.crt, tls.key). etcd-guard then
# has no permission to write Secrets or the webhook configuration, so you must set the caBundle yourself.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
  - path: deployment.yaml
    target:
      kind: Deployment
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
            containers:
              - name: etcd-guard
                volumeMounts:
                  - name: tls
                    mountPath: /etc/etcd-guard/tls
                    readOnly: true
            volumes:
              - name: tls
                secret:
                  secretName: etcd-guard-serving
  # Remove the permissions that etcd-guard needs only to issue its own certificate. Each object has a separate patch,
  # because some versions of kustomize crash on several deletions in one patch.
  - patch: |
      $patch: delete
      apiVersion: rbac.authorization.k8s.io/v1
      kind: Role
      metadata:
        name: etcd-guard-certificate
        namespace: etcd-guard
  - patch: |
      $patch: delete
      apiVersion: rbac.authorization.k8s.io/v1
      kind: RoleBinding
      metadata:
        name: etcd-guard-certificate
        namespace: etcd-guard
  - patch: |
      $patch: delete
      apiVersion: rbac.authorization.k8s.io/v1
      kind: ClusterRole
      metadata:
        name: etcd-guard-certificate
  - patch: |
      $patch: delete
      apiVersion: rbac.authorization.k8s.io/v1
      kind: ClusterRoleBinding
      metadata:
        name: etcd-guard-certificate
