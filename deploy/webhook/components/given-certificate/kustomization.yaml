# Serves a certificate that something else makes and renews, from the Secret etcd-guard-serving (tls.crt, tls.key).
# etcd-guard then has no permission to write Secrets or the webhook configuration: its caBundle is yours to set.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
  - path: deployment.yaml
    target:
      kind: Deployment
      name: etcd-guard
  # Merged, so that the volumes of other components and overlays stay.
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
  # What only a certificate of its own takes. One patch each: of several in one file some kustomize crash.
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
