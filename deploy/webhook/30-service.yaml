# Rendered by `npm run chart` from deploy/chart/templates/30-service.yaml.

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
      protocol: TCP
      targetPort: https
    # Plain HTTP: /metrics, /healthz, /readyz and the status page.
    - name: metrics
      port: 8080
      protocol: TCP
      targetPort: metrics
