# Two replicas that share nothing but objects in the API server: either answers any review.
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
      # A new one is ready before an old one goes: an upgrade leaves no gap.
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
      # While no replica runs, no etcd pod can be deleted. The ResourceQuota below is what clusters
      # ask for that keep this class to kube-system.
      priorityClassName: system-cluster-critical
      # Other pods leave a lost node after 300 s. By then a replica has to run elsewhere: the taint controller gives up
      # on etcd's pods if no replica answers.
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
      # --shutdown-delay, then at most 20 s for requests in flight (the webhook's timeout is 10 s).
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
            # Control planes of private GKE clusters reach nodes and pods on 443 and 10250 only.
            - --listen=:10250
            - --metrics-listen=:8080
            # Until no API server sends anything here any more: a busy node's kube-proxy takes seconds to hear of it.
            - --shutdown-delay=10s
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            # Where the Secret with its certificate and its Lease are kept.
            - name: POD_NAMESPACE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.namespace
            # What the port https says, for whose own arguments still name the port of an earlier version.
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
            # A pod that is told to stop leaves the endpoints by itself, which --shutdown-delay
            # outlasts. One slow answer takes no replica out: with both out, each delete is refused.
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
            # The heap grows with the memory limit (deploy/webhook/node.env); docs/performance.md has how much
            # many EtcdGuards take. No limit on processor time: it would only delay answers.
            requests:
              # On a busy node a replica gets no more than this, and has to answer a node's evictions in time.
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
# A drain takes one replica at a time. Replicas that are not ready may always go: otherwise a replica that is
# broken would hold up the drains of its own nodes.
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
# Some clusters (GKE among them) let the system- priority classes be used outside kube-system only
# where a quota says how often.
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
