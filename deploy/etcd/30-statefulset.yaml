# Three members. etcd is set up by its environment (ETCD_NAME is --name, and so on), so that overlays
# can change one setting by its name; it is process 1, with no shell before it, so that SIGTERM reaches
# it and it hands leadership over before it stops.
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: etcd
  namespace: etcd
  labels:
    app.kubernetes.io/name: etcd
spec:
  serviceName: etcd
  # Not to be changed alone: a member more or less is told to etcd first (README.md).
  replicas: 3
  # All at once: a first member alone never becomes ready, and after a power cut neither.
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
      # Otherwise ETCD_CLIENT_PORT and the like of the Services would be taken for settings of etcd.
      enableServiceLinks: false
      # Handing leadership over takes etcd seven seconds at most.
      terminationGracePeriodSeconds: 30
      affinity:
        podAntiAffinity:
          # Only preferred, so that a single node can have all three for a try. In production add
          # components/one-per-node: two members on one node are lost with it, and so is the quorum.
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
          # In this order: $(…) sees only what stands before it. Hence the JSON patches of the components,
          # as a strategic merge puts what it changes first.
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
            # components/tls makes it https.
            - name: SCHEME
              value: http
            # A folder of its own in the volume: etcd wants it for its user alone (mode 0700).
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
            # Probes and Prometheus, which have no client certificate.
            - name: ETCD_LISTEN_METRICS_URLS
              value: http://0.0.0.0:2381
            # These three count only while a member has no data.
            - name: ETCD_INITIAL_CLUSTER
              value: etcd-0=$(SCHEME)://etcd-0.$(DOMAIN):2380,etcd-1=$(SCHEME)://etcd-1.$(DOMAIN):2380,etcd-2=$(SCHEME)://etcd-2.$(DOMAIN):2380
            - name: ETCD_INITIAL_CLUSTER_TOKEN
              value: $(POD_NAMESPACE)-etcd
            - name: ETCD_INITIAL_CLUSTER_STATE
              value: new
            # A member that was cut off does not unseat the leader when it comes back (3.5's default).
            - name: ETCD_PRE_VOTE
              value: 'true'
            - name: ETCD_AUTO_COMPACTION_MODE
              value: periodic
            - name: ETCD_AUTO_COMPACTION_RETENTION
              value: 1h
            # 1 GiB; a defragmentation needs as much again, and the volume has room for both.
            - name: ETCD_QUOTA_BACKEND_BYTES
              value: '1073741824'
          ports:
            - name: client
              containerPort: 2379
            - name: peer
              containerPort: 2380
            - name: metrics
              containerPort: 2381
          # Whether it has a leader and serves reads. A full database (NOSPACE) refuses writes at every member
          # and serves reads as before: it must not take all of them out of their Services. "exclude" is known
          # from 3.4.16 on and ignored by older versions; up to 3.4.18, 3.5.0 and 3.5.1 leave out one alarm
          # only. /readyz and /livez are not in every etcd: 3.4.29, 3.5.11 and later.
          readinessProbe:
            httpGet:
              path: /health?exclude=NOSPACE
              port: metrics
            periodSeconds: 5
            timeoutSeconds: 5
            failureThreshold: 3
          # Both only ask whether the process answers. Not /health: when the quorum is lost, a restart
          # brings nothing back, and a member that restarts without a quorum serves nobody any more.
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
# Counts pods and so can't tell the leader from the others, but it also holds while etcd-guard is down.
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
