apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: etcd
spec:
  serviceName: etcd
  replicas: {{ .Values.replicas }}
  podManagementPolicy: {{ .Values.policy }}
  updateStrategy:
    type: {{ .Values.strategy }}
    {{- if hasKey .Values "partition" }}
    rollingUpdate:
      partition: {{ .Values.partition }}
    {{- end }}
  persistentVolumeClaimRetentionPolicy:
    whenScaled: {{ .Values.whenScaled }}
  selector:
    matchLabels:
      app: etcd
  template:
    metadata:
      labels:
        app: etcd
    spec:
      containers:
        - name: etcd
          image: {{ .Values.image }}
          {{- with .Values.stateFlag }}
          args: [--initial-cluster-state={{ . }}]
          {{- end }}
          env:
            - name: ETCD_INITIAL_CLUSTER
              value: {{ .Values.members }}
            {{- with .Values.stateVariable }}
            - name: ETCD_INITIAL_CLUSTER_STATE
              value: {{ . }}
            {{- end }}
          volumeMounts:
            - name: data
              mountPath: /data
        - name: sidecar
          image: sidecar:1
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests:
            storage: 1Gi
