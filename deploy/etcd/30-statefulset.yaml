# An etcd cluster with three members. etcd is configured by environment variables (ETCD_NAME for --name, and so on), so
# that an overlay can change a single setting. etcd runs as PID 1, without a shell, so that it receives SIGTERM and
# transfers leadership before it stops.
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: etcd
  namespace: etcd
  labels:
    app.kubernetes.io/name: etcd
spec:
  serviceName: etcd
  # Before you change this number, add or remove the member in etcd's member list (deploy/etcd/README.md).
  replicas: 3
  # Start all pods at once. A single member never becomes ready, neither in a new cluster nor after a power loss.
  podManagementPolicy: Parallel
  selector:
    matchLabels:
      app.kubernetes.io/name: etcd
  template:
    metadata:
      labels:
        app.kubernetes.io/name: etcd
      annotations:
        kubectl.kubernetes.io/default-container: etcd
    spec:
      automountServiceAccountToken: false
      # Otherwise Kubernetes sets variables such as ETCD_CLIENT_PORT for the Services, and etcd reads them as settings.
      enableServiceLinks: false
      # etcd needs at most seven seconds to transfer leadership.
      terminationGracePeriodSeconds: 30
      affinity:
        podAntiAffinity:
          # Only preferred, so that you can try the example on a single node. In production, add
          # components/one-per-node: losing a node with two members loses the quorum.
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels:
                    app.kubernetes.io/name: etcd
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: etcd
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile:
          type: RuntimeDefault
      containers:
        - name: etcd
          image: gcr.io/etcd-development/etcd
          command: [etcd]
          # Keep this order, because $(…) can only refer to an earlier variable. The components use JSON patches for the
          # same reason: a strategic merge moves the variables that it changes to the top.
          env:
            - name: ETCD_NAME
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            - name: POD_NAMESPACE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.namespace
            - name: DOMAIN
              value: etcd.$(POD_NAMESPACE).svc
            # components/tls changes this to https.
            - name: SCHEME
              value: http
            # A subdirectory of the volume, because etcd expects mode 0700 on its data directory.
            - name: ETCD_DATA_DIR
              value: /var/lib/etcd/data
            - name: ETCD_LISTEN_CLIENT_URLS
              value: $(SCHEME)://0.0.0.0:2379
            - name: ETCD_ADVERTISE_CLIENT_URLS
              value: $(SCHEME)://$(ETCD_NAME).$(DOMAIN):2379
            - name: ETCD_LISTEN_PEER_URLS
              value: $(SCHEME)://0.0.0.0:2380
            - name: ETCD_INITIAL_ADVERTISE_PEER_URLS
              value: $(SCHEME)://$(ETCD_NAME).$(DOMAIN):2380
            # A plain HTTP port for the probes and Prometheus, which have no client certificate.
            - name: ETCD_LISTEN_METRICS_URLS
              value: http://0.0.0.0:2381
            # etcd reads the next three variables only while the member has no data.
            - name: ETCD_INITIAL_CLUSTER
              value: etcd-0=$(SCHEME)://etcd-0.$(DOMAIN):2380,etcd-1=$(SCHEME)://etcd-1.$(DOMAIN):2380,etcd-2=$(SCHEME)://etcd-2.$(DOMAIN):2380
            - name: ETCD_INITIAL_CLUSTER_TOKEN
              value: $(POD_NAMESPACE)-etcd
            - name: ETCD_INITIAL_CLUSTER_STATE
              value: new
            # Keeps a member that returns from a network partition from forcing an election. The default since etcd 3.5.
            - name: ETCD_PRE_VOTE
              value: 'true'
            - name: ETCD_AUTO_COMPACTION_MODE
              value: periodic
            - name: ETCD_AUTO_COMPACTION_RETENTION
              value: 1h
            # 1 GiB. A defragmentation needs the same amount again, and the volume has room for both.
            - name: ETCD_QUOTA_BACKEND_BYTES
              value: '1073741824'
          ports:
            - name: client
              containerPort: 2379
            - name: peer
              containerPort: 2380
            - name: metrics
              containerPort: 2381
          # Checks that the member has a leader and serves reads. A NOSPACE alarm affects all members, which still serve
          # reads, so it must not remove them all from the Service. etcd before 3.4.16 ignores "exclude", and versions
          # up to 3.4.18, 3.5.0 and 3.5.1 exclude only one alarm. /readyz and /livez would require etcd 3.4.29, 3.5.11
          # or newer.
          readinessProbe:
            httpGet:
              path: /health?exclude=NOSPACE
              port: metrics
            periodSeconds: 5
            timeoutSeconds: 5
            failureThreshold: 3
          # The liveness and startup probes only check that the process responds. /health would restart the members
          # after a loss of quorum. That repairs nothing, and a member that restarts without a quorum serves no clients
          # at all.
          livenessProbe:
            httpGet:
              path: /metrics
              port: metrics
            periodSeconds: 10
            timeoutSeconds: 10
            failureThreshold: 6
          # A large database takes minutes to open.
          startupProbe:
            httpGet:
              path: /metrics
              port: metrics
            periodSeconds: 5
            timeoutSeconds: 5
            failureThreshold: 120
          resources:
            requests:
              cpu: 100m
              memory: 256Mi
            limits:
              memory: 2Gi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          volumeMounts:
            - name: data
              mountPath: /var/lib/etcd
  volumeClaimTemplates:
    # The API server adds apiVersion and kind. Without them here, Argo CD's server-side apply stays OutOfSync.
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests:
            storage: 4Gi
---
# The PodDisruptionBudget can't tell the leader from a follower, but it limits evictions even while etcd-guard is down.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: etcd
  namespace: etcd
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: etcd
