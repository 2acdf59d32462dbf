# kubectl apply -f deploy/example-prometheus.yaml
#
# A small Prometheus for docs/tutorial.md and scripts/minikube-demo.sh. It scrapes only etcd-guard, and loses its data
# when its pod is deleted. docs/operate/metrics.md explains how to set up your own Prometheus.
apiVersion: v1
kind: ConfigMap
metadata:
  name: prometheus
  namespace: etcd-guard
data:
  prometheus.yml: |
    global:
      scrape_interval: 2s
    scrape_configs:
      - job_name: etcd-guard
        dns_sd_configs:
          - names: [etcd-guard-replicas]
            type: A
            port: 8080
            refresh_interval: 2s
---
# Each replica counts its own denials, so each one has to be scraped. A headless Service lists them all in DNS.
apiVersion: v1
kind: Service
metadata:
  name: etcd-guard-replicas
  namespace: etcd-guard
spec:
  clusterIP: None
  selector:
    app.kubernetes.io/name: etcd-guard
  ports:
    - name: metrics
      port: 8080
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: prometheus
  namespace: etcd-guard
spec:
  selector:
    matchLabels:
      app.kubernetes.io/name: prometheus
  template:
    metadata:
      labels:
        # etcd-guard's NetworkPolicy admits only pods with this label to the metrics port.
        app.kubernetes.io/name: prometheus
    spec:
      automountServiceAccountToken: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 65534
        runAsGroup: 65534
        seccompProfile:
          type: RuntimeDefault
      containers:
        - name: prometheus
          image: prom/prometheus:v3.5.0
          args:
            - --config.file=/etc/prometheus/prometheus.yml
            - --storage.tsdb.path=/prometheus
          readinessProbe:
            httpGet:
              path: /-/ready
              port: 9090
            periodSeconds: 2
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          volumeMounts:
            - name: config
              mountPath: /etc/prometheus
            - name: data
              mountPath: /prometheus
      volumes:
        - name: config
          configMap:
            name: prometheus
        - name: data
          emptyDir: {}
