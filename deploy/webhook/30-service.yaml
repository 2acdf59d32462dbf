apiVersion: v1
kind: Service
metadata:
  name: etcd-guard
  namespace: etcd-guard
  labels:
    app.kubernetes.io/name: etcd-guard
spec:
  selector:
    app.kubernetes.io/name: etcd-guard
  ports:
    # The API server sends admission requests to this port.
    - name: https
      port: 443
      # Server-side apply on Kubernetes 1.20 rejects a port without a protocol.
      protocol: TCP
      targetPort: https
    # Plain HTTP: /metrics, /healthz, /readyz and the status page.
    - name: metrics
      port: 8080
      protocol: TCP
      targetPort: metrics
