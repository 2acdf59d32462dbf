# Accepts admission requests only from API servers that present a client certificate. It requires a ConfigMap
# etcd-guard-client-ca with their CA as ca.crt, and API servers that are configured to present a certificate.
# docs/operate/security.md has both steps, in an order that denies no request meanwhile.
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
                  - name: client-ca
                    mountPath: /etc/etcd-guard/client-ca
                    readOnly: true
            volumes:
              - name: client-ca
                configMap:
                  name: etcd-guard-client-ca
