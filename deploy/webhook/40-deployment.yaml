# Rendered by `npm run chart` from deploy/chart/templates/40-deployment.yaml.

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
    rollingUpdate:
      maxSurge: 1
      maxUnavailable: 0
    type: RollingUpdate
  template:
    metadata:
      labels:
        app.kubernetes.io/name: etcd-guard
      annotations:
        kubectl.kubernetes.io/default-container: etcd-guard
    spec:
      serviceAccountName: etcd-guard
      # A high priority, because etcd's pods can't be deleted while no replica runs. Some clusters allow this class
      # outside kube-system only with a ResourceQuota.
      priorityClassName: 'system-cluster-critical'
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
      affinity:
        # Prefer different nodes and zones. On a cluster of one node, both replicas run there.
        # There are no topologySpreadConstraints: one for zones would disable the others on nodes without a zone label.
        # Without any, the scheduler's default constraints apply, which spread the pods of each ReplicaSet.
        #
        # With matchLabelKeys, a new replica avoids only other new replicas. Otherwise old and terminating pods could
        # push both onto one node during a rollout. Kubernetes 1.30 ignores that field.
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels:
                    app.kubernetes.io/name: etcd-guard
                matchLabelKeys: [pod-template-hash]
            - weight: 100
              podAffinityTerm:
                topologyKey: topology.kubernetes.io/zone
                labelSelector:
                  matchLabels:
                    app.kubernetes.io/name: etcd-guard
                matchLabelKeys: [pod-template-hash]
      # The default covers --shutdown-delay, and then at most 20 s for requests in flight.
      terminationGracePeriodSeconds: 40
      enableServiceLinks: false
      securityContext:
        runAsGroup: 65532
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile:
          type: RuntimeDefault
      containers:
        - name: etcd-guard
          image: etcd-guard:0.13.0
          args:
            - serve
            # Must match the port "https". The control plane of a private GKE cluster can reach only 443 and 10250.
            - --listen=:10250
            - --metrics-listen=:8080
            # Keep serving after SIGTERM, because kube-proxy on a busy node takes seconds to remove the endpoint.
            - --shutdown-delay=10s
            - --auto-protect
            - --auto-protect-deletion-protection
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
          ports:
            - name: https
              containerPort: 10250
              protocol: TCP
            - name: metrics
              containerPort: 8080
              protocol: TCP
          readinessProbe:
            failureThreshold: 3
            httpGet:
              path: /readyz
              port: metrics
            periodSeconds: 2
            timeoutSeconds: 3
          livenessProbe:
            failureThreshold: 6
            httpGet:
              path: /healthz
              port: metrics
            periodSeconds: 10
            timeoutSeconds: 5
          # The heap size follows the memory limit. docs/reference/performance.md shows how much memory many EtcdGuards
          # need. On a busy node a replica gets only the requested CPU, and must still answer a drain's evictions in
          # time. A CPU limit would only delay responses.
          resources:
            limits:
              memory: 384Mi
            requests:
              cpu: 250m
              memory: 192Mi
          securityContext:
            allowPrivilegeEscalation: false
            capabilities:
              drop:
                - ALL
            readOnlyRootFilesystem: true
