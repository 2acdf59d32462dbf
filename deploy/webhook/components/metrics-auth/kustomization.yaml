# Serves the metrics port over TLS, and requires a bearer token. It needs two Secrets, which docs/operate/security.md shows how
# to create: etcd-guard-metrics-tls (tls.crt, tls.key, and ca.crt for Prometheus) and etcd-guard-metrics-token (token).
#
# List this component after monitoring, so that it can add the CA and the token to the PodMonitor:
#
#   components:
#     - path/to/deploy/webhook/components/monitoring
#     - path/to/deploy/webhook/components/metrics-auth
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
                # The kubelet does not verify the certificate, and /healthz and /readyz require no token.
                readinessProbe:
                  httpGet:
                    scheme: HTTPS
                livenessProbe:
                  httpGet:
                    scheme: HTTPS
                volumeMounts:
                  - name: metrics-tls
                    mountPath: /etc/etcd-guard/metrics-tls
                    readOnly: true
                  - name: metrics-token
                    mountPath: /etc/etcd-guard/metrics-token
                    readOnly: true
            volumes:
              - name: metrics-tls
                secret:
                  secretName: etcd-guard-metrics-tls
              - name: metrics-token
                secret:
                  secretName: etcd-guard-metrics-token
  # Without a PodMonitor, this patch changes nothing.
  - patch: |
      - op: test
        path: /spec/podMetricsEndpoints/0/port
        value: metrics
      - op: add
        path: /spec/podMetricsEndpoints/0/scheme
        value: https
      - op: add
        path: /spec/podMetricsEndpoints/0/tlsConfig
        value:
          # Prometheus scrapes each pod by its IP address, so it has to be told the name in the certificate.
          serverName: etcd-guard.etcd-guard.svc
          ca:
            secret:
              name: etcd-guard-metrics-tls
              key: ca.crt
      - op: add
        path: /spec/podMetricsEndpoints/0/authorization
        value:
          credentials:
            name: etcd-guard-metrics-token
            key: token
    target:
      kind: PodMonitor
      name: etcd-guard
