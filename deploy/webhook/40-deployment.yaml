# The replicas share state only through the API server, so either replica can answer any admission request.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: etcd-guard
  namespace: etcd-guard
  labels:
    app.kubernetes.io/name: etcd-guard
spec:
  replicas: 2
  selector:
    matchLabels:
      app.kubernetes.io/name: etcd-guard
  strategy:
    type: RollingUpdate
    rollingUpdate:
      # A new replica is ready before an old one stops, so an upgrade causes no downtime.
      maxUnavailable: 0
      maxSurge: 1
  template:
    metadata:
      labels:
        app.kubernetes.io/name: etcd-guard
      annotations:
        kubectl.kubernetes.io/default-container: etcd-guard
    spec:
      serviceAccountName: etcd-guard
      # A high priority, because etcd's pods can't be deleted while no replica runs. Some clusters allow this class
      # outside kube-system only with the ResourceQuota below.
      priorityClassName: system-cluster-critical
      # The image runs only on Linux, and many clusters don't taint their Windows nodes.
      nodeSelector:
        kubernetes.io/os: linux
      # Leave a lost node early. The taint controller deletes etcd's pods after 300 s, and gives up if etcd-guard does
      # not respond, so a replica must be running on another node by then.
      tolerations:
        - key: node.kubernetes.io/not-ready
          operator: Exists
          effect: NoExecute
          tolerationSeconds: 30
        - key: node.kubernetes.io/unreachable
          operator: Exists
          effect: NoExecute
          tolerationSeconds: 30
      # Prefer different nodes and zones. On a cluster of one node, both replicas run there.
      # There are no topologySpreadConstraints: one for zones would disable the others on nodes without a zone label.
      # Without any, the scheduler's default constraints apply, which spread the pods of each ReplicaSet.
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels:
                    app.kubernetes.io/name: etcd-guard
            - weight: 100
              podAffinityTerm:
                topologyKey: topology.kubernetes.io/zone
                labelSelector:
                  matchLabels:
                    app.kubernetes.io/name: etcd-guard
      # Covers --shutdown-delay, and then at most 20 s for requests in flight (the webhook's timeout is 10 s).
      terminationGracePeriodSeconds: 40
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        seccompProfile:
          type: RuntimeDefault
      containers:
        - name: etcd-guard
          image: etcd-guard
          args:
            - serve
            # The control plane of a private GKE cluster can reach nodes and pods only on ports 443 and 10250.
            - --listen=:10250
            - --metrics-listen=:8080
            # Keep serving after SIGTERM, because kube-proxy on a busy node takes seconds to remove the endpoint.
            - --shutdown-delay=10s
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            # The namespace of the certificate's Secret and of the Lease.
            - name: POD_NAMESPACE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.namespace
            # Must match the port "https" below. If your own args give --listen another port, etcd-guard also listens
            # here, so that the Service still reaches it.
            - name: SERVICE_LISTEN
              value: ':10250'
          ports:
            - name: https
              containerPort: 10250
              protocol: TCP
            - name: metrics
              containerPort: 8080
              protocol: TCP
          readinessProbe:
            httpGet:
              path: /readyz
              port: metrics
            periodSeconds: 2
            # Tolerate slow responses, because deletions are denied while no replica is ready. Shutdown does not depend
            # on this probe: Kubernetes removes a terminating pod from the endpoints during --shutdown-delay.
            timeoutSeconds: 3
            failureThreshold: 3
          livenessProbe:
            httpGet:
              path: /healthz
              port: metrics
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          resources:
            # The heap size follows the memory limit (deploy/webhook/node.env). docs/reference/performance.md shows how much
            # memory many EtcdGuards need. There is no CPU limit, because throttling would only delay responses.
            requests:
              # On a busy node a replica gets only this much CPU, and must still answer a drain's evictions in time.
              cpu: 250m
              memory: 192Mi
            limits:
              memory: 384Mi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
---
# A drain evicts one replica at a time. Replicas that are not ready can always be evicted, so that a broken replica does
# not block the drain of its node.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: etcd-guard
  namespace: etcd-guard
spec:
  maxUnavailable: 1
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels:
      app.kubernetes.io/name: etcd-guard
---
# Some clusters, including GKE, allow the system-* priority classes outside kube-system only if a quota covers them.
apiVersion: v1
kind: ResourceQuota
metadata:
  name: critical-pods
  namespace: etcd-guard
spec:
  hard:
    pods: '10'
  scopeSelector:
    matchExpressions:
      - scopeName: PriorityClass
        operator: In
        values: [system-cluster-critical]
