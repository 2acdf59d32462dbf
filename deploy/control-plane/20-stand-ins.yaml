# A pod for each etcd member of the control plane, on its node: what a drain evicts, and etcd-guard is asked about. A
# Deployment, since drains leave the pods of DaemonSets alone.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: etcd-stand-in
  namespace: etcd-control-plane
  labels:
    app.kubernetes.io/name: etcd-stand-in
spec:
  # As many as there are members.
  replicas: 3
  selector:
    matchLabels:
      app.kubernetes.io/name: etcd-stand-in
  strategy:
    type: RollingUpdate
    # No node has room for a second one.
    rollingUpdate:
      maxUnavailable: 1
      maxSurge: 0
  template:
    metadata:
      labels:
        app.kubernetes.io/name: etcd-stand-in
    spec:
      # Its address is then that of the member.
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
      # Never node.kubernetes.io/unschedulable: a drained node must not get another stand-in before it is uncordoned.
      tolerations:
        - key: node-role.kubernetes.io/control-plane
          operator: Exists
        - key: node-role.kubernetes.io/master
          operator: Exists
        - key: node-role.kubernetes.io/etcd
          operator: Exists
        - key: CriticalAddonsOnly
          operator: Exists
        # A node that is away for a while keeps its stand-in: its member is asked, not its kubelet.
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
