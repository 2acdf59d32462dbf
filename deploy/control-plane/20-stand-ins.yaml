# One stand-in pod for each etcd member of the control plane, on that member's node. A drain evicts the stand-in, and
# etcd-guard checks that eviction. This is a Deployment because drains don't evict the pods of a DaemonSet.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: etcd-stand-in
  namespace: etcd-control-plane
  labels:
    app.kubernetes.io/name: etcd-stand-in
spec:
  # Must equal the number of etcd members.
  replicas: 3
  selector:
    matchLabels:
      app.kubernetes.io/name: etcd-stand-in
  strategy:
    type: RollingUpdate
    # Each node runs at most one stand-in, so an extra pod could not be scheduled.
    rollingUpdate:
      maxUnavailable: 1
      maxSurge: 0
  template:
    metadata:
      labels:
        app.kubernetes.io/name: etcd-stand-in
    spec:
      # Gives the pod the same address as the member.
      hostNetwork: true
      priorityClassName: system-node-critical
      automountServiceAccountToken: false
      enableServiceLinks: false
      affinity:
        nodeAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            nodeSelectorTerms:
              - matchExpressions:
                  - key: node-role.kubernetes.io/control-plane
                    operator: Exists
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels:
                  app.kubernetes.io/name: etcd-stand-in
      # Don't tolerate node.kubernetes.io/unschedulable: a drained node must not get a new stand-in until it is
      # uncordoned.
      tolerations:
        - key: node-role.kubernetes.io/control-plane
          operator: Exists
        - key: node-role.kubernetes.io/master
          operator: Exists
        - key: node-role.kubernetes.io/etcd
          operator: Exists
        - key: CriticalAddonsOnly
          operator: Exists
        # An unreachable node keeps its stand-in, because etcd-guard checks the member's health with etcd, not with the
        # kubelet.
        - key: node.kubernetes.io/not-ready
          operator: Exists
          effect: NoExecute
        - key: node.kubernetes.io/unreachable
          operator: Exists
          effect: NoExecute
        - key: node.kubernetes.io/disk-pressure
          operator: Exists
          effect: NoSchedule
        - key: node.kubernetes.io/memory-pressure
          operator: Exists
          effect: NoSchedule
        - key: node.kubernetes.io/pid-pressure
          operator: Exists
          effect: NoSchedule
      securityContext:
        runAsNonRoot: true
        runAsUser: 65535
        seccompProfile:
          type: RuntimeDefault
      containers:
        - name: wait
          image: registry.k8s.io/pause:3.10
          resources:
            requests:
              cpu: 1m
              memory: 4Mi
            limits:
              memory: 16Mi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
