{{- /* Made by `npm run chart` of deploy/webhook: change that. */}}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: etcd-guard
  namespace: etcd-guard
  labels:
    app.kubernetes.io/name: etcd-guard
    {{- include "etcd-guard.labels" . | nindent 4 }}
  {{- with include "etcd-guard.annotations" (list . "Deployment") }}
  annotations:
    {{- . | nindent 4 }}
  {{- end }}
spec:
  replicas: {{ .Values.replicaCount }}
  {{- if or .Values.clientCertificate.enabled .Values.controlPlane.enabled (eq .Values.certificate.source "secret") .Values.hostNetwork.enabled .Values.metricsAuth.enabled (eq .Values.certificate.source "cert-manager") }}
  progressDeadlineSeconds: 120
  {{- end }}
  selector:
    matchLabels:
      app.kubernetes.io/name: etcd-guard
  strategy:
    {{- include "etcd-guard.override" (list (include "etcd-guard.strategy" .) .Values.strategy) | nindent 4 }}
  template:
    metadata:
      annotations:
        kubectl.kubernetes.io/default-container: etcd-guard
        {{- with .Values.podAnnotations }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      labels:
        app.kubernetes.io/name: etcd-guard
        {{- with .Values.podLabels }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
    spec:
      affinity:
        {{- if and .Values.controlPlane.enabled (not (hasKey (.Values.affinity | default dict) "nodeAffinity")) }}
        nodeAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            nodeSelectorTerms:
              - matchExpressions:
                  - key: node-role.kubernetes.io/control-plane
                    operator: Exists
              - matchExpressions:
                  - key: eks.amazonaws.com/nodegroup
                    operator: Exists
              - matchExpressions:
                  - key: cloud.google.com/gke-boot-disk
                    operator: Exists
              - matchExpressions:
                  - key: kubernetes.azure.com/agentpool
                    operator: Exists
        {{- end }}
        {{- if not (hasKey (.Values.affinity | default dict) "podAntiAffinity") }}
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            {{- if not (semverCompare ">=1.31.0-0" .Capabilities.KubeVersion.Version) }}
            - podAffinityTerm:
                labelSelector:
                  matchLabels:
                    app.kubernetes.io/name: etcd-guard
                topologyKey: kubernetes.io/hostname
              weight: 100
            - podAffinityTerm:
                labelSelector:
                  matchLabels:
                    app.kubernetes.io/name: etcd-guard
                topologyKey: topology.kubernetes.io/zone
              weight: 100
            {{- end }}
            {{- if semverCompare ">=1.31.0-0" .Capabilities.KubeVersion.Version }}
            - podAffinityTerm:
                labelSelector:
                  matchLabels:
                    app.kubernetes.io/name: etcd-guard
                matchLabelKeys:
                  - pod-template-hash
                topologyKey: kubernetes.io/hostname
              weight: 100
            - podAffinityTerm:
                labelSelector:
                  matchLabels:
                    app.kubernetes.io/name: etcd-guard
                matchLabelKeys:
                  - pod-template-hash
                topologyKey: topology.kubernetes.io/zone
              weight: 100
            {{- end }}
        {{- end }}
        {{- with .Values.affinity }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      containers:
        - name: etcd-guard
          args:
            - serve
            {{- if not .Values.hostNetwork.enabled }}
            - --listen=:{{ .Values.webhook.port }}
            - --metrics-listen=:8080
            {{- end }}
            {{- if .Values.hostNetwork.enabled }}
            - --listen=:{{ .Values.hostNetwork.port | default 10443 }}
            - --metrics-listen=:{{ .Values.hostNetwork.metricsPort | default 10080 }}
            {{- end }}
            - --shutdown-delay=10s
            {{- if .Values.autoProtect.enabled }}
            - --auto-protect
            {{- end }}
            {{- if .Values.autoProtect.deletionProtection }}
            - --auto-protect-deletion-protection
            {{- end }}
            {{- if .Values.autoProtect.secrets }}
            - --auto-protect-secrets
            {{- end }}
            {{- if .Values.clientCertificate.enabled }}
            - --client-ca=/etc/etcd-guard/client-ca/ca.crt
            - --client-name=kube-apiserver-webhooks
            {{- end }}
            {{- if .Values.controlPlane.enabled }}
            - --control-plane-ca=/etc/etcd-guard/node/ca.crt
            - --control-plane-cert=/etc/etcd-guard/node/healthcheck-client.crt
            - --control-plane-key=/etc/etcd-guard/node/healthcheck-client.key
            {{- end }}
            {{- if .Values.exclusiveLocks.enabled }}
            - --exclusive-locks
            {{- end }}
            {{- if or (eq .Values.certificate.source "secret") (eq .Values.certificate.source "cert-manager") }}
            - --tls-cert=/etc/etcd-guard/tls/tls.crt
            - --tls-key=/etc/etcd-guard/tls/tls.key
            {{- end }}
            {{- if .Values.injection.enabled }}
            - --injection
            {{- end }}
            {{- if .Values.metricsAuth.enabled }}
            - --metrics-tls-cert=/etc/etcd-guard/metrics-tls/tls.crt
            - --metrics-tls-key=/etc/etcd-guard/metrics-tls/tls.key
            - --metrics-token-file=/etc/etcd-guard/metrics-token/token
            {{- end }}
            {{- if .Values.roleFloor.enabled }}
            - --role-labels
            {{- end }}
            {{- if eq .Values.mode "audit" }}
            - --mode=audit
            {{- end }}
            {{- with .Values.extraArgs }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            - name: POD_NAMESPACE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.namespace
            {{- if not .Values.hostNetwork.enabled }}
            - name: SERVICE_LISTEN
              value: :{{ .Values.webhook.port }}
            {{- end }}
            {{- if .Values.autoProtect.secrets }}
            - name: ETCD_GUARD_READS_ALL_SECRETS
              value: 'true'
            {{- end }}
            {{- with .Values.extraEnv }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          image: {{ include "etcd-guard.image" . }}
          livenessProbe:
            {{- include "etcd-guard.override" (list (include "etcd-guard.livenessProbe" .) .Values.livenessProbe) | nindent 12 }}
          ports:
            - name: https
              {{- if .Values.hostNetwork.enabled }}
              containerPort: {{ .Values.hostNetwork.port | default 10443 }}
              {{- else }}
              containerPort: {{ .Values.webhook.port }}
              {{- end }}
              protocol: TCP
            - name: metrics
              {{- if .Values.hostNetwork.enabled }}
              containerPort: {{ .Values.hostNetwork.metricsPort | default 10080 }}
              {{- else }}
              containerPort: 8080
              {{- end }}
              protocol: TCP
          readinessProbe:
            {{- include "etcd-guard.override" (list (include "etcd-guard.readinessProbe" .) .Values.readinessProbe) | nindent 12 }}
          resources:
            {{- toYaml .Values.resources | nindent 12 }}
          securityContext:
            {{- include "etcd-guard.override" (list (include "etcd-guard.containerSecurityContext" .) .Values.containerSecurityContext) | nindent 12 }}
          {{- if or (or .Values.clientCertificate.enabled .Values.controlPlane.enabled (eq .Values.certificate.source "secret") .Values.metricsAuth.enabled (eq .Values.certificate.source "cert-manager")) .Values.extraVolumeMounts }}
          volumeMounts:
            {{- if or .Values.clientCertificate.enabled .Values.controlPlane.enabled (eq .Values.certificate.source "secret") .Values.metricsAuth.enabled (eq .Values.certificate.source "cert-manager") }}
            {{- if .Values.clientCertificate.enabled }}
            - name: client-ca
              mountPath: /etc/etcd-guard/client-ca
              readOnly: true
            {{- end }}
            {{- if .Values.controlPlane.enabled }}
            - name: node-etcd
              mountPath: /etc/etcd-guard/node
              readOnly: true
            {{- end }}
            {{- if or (eq .Values.certificate.source "secret") (eq .Values.certificate.source "cert-manager") }}
            - name: tls
              mountPath: /etc/etcd-guard/tls
              readOnly: true
            {{- end }}
            {{- if .Values.metricsAuth.enabled }}
            - name: metrics-tls
              mountPath: /etc/etcd-guard/metrics-tls
              readOnly: true
            - name: metrics-token
              mountPath: /etc/etcd-guard/metrics-token
              readOnly: true
            {{- end }}
            {{- end }}
            {{- with .Values.extraVolumeMounts }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          {{- end }}
          {{- with .Values.image.pullPolicy }}
          imagePullPolicy: {{ quote . }}
          {{- end }}
          {{- with .Values.extraEnvFrom }}
          envFrom:
            {{- toYaml . | nindent 12 }}
          {{- end }}
        {{- with .Values.extraContainers }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      {{- if or .Values.hostNetwork.enabled .Values.dnsPolicy }}
      dnsPolicy: {{ .Values.dnsPolicy | default "ClusterFirstWithHostNet" }}
      {{- end }}
      enableServiceLinks: false
      {{- if .Values.hostNetwork.enabled }}
      hostNetwork: true
      {{- end }}
      priorityClassName: {{ .Values.priorityClassName | quote }}
      securityContext:
        {{- include "etcd-guard.override" (list (include "etcd-guard.podSecurityContext" .) .Values.podSecurityContext) | nindent 8 }}
      serviceAccountName: etcd-guard
      terminationGracePeriodSeconds: {{ .Values.terminationGracePeriodSeconds | default 40 }}
      tolerations:
        - effect: NoExecute
          key: node.kubernetes.io/not-ready
          operator: Exists
          tolerationSeconds: 30
        - effect: NoExecute
          key: node.kubernetes.io/unreachable
          operator: Exists
          tolerationSeconds: 30
        {{- if .Values.controlPlane.enabled }}
        - key: node-role.kubernetes.io/control-plane
          operator: Exists
        - key: node-role.kubernetes.io/master
          operator: Exists
        - key: node-role.kubernetes.io/etcd
          operator: Exists
        - key: CriticalAddonsOnly
          operator: Exists
        {{- end }}
        {{- with .Values.tolerations }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      {{- if or (or .Values.clientCertificate.enabled .Values.controlPlane.enabled (eq .Values.certificate.source "secret") .Values.metricsAuth.enabled (eq .Values.certificate.source "cert-manager")) .Values.extraVolumes }}
      volumes:
        {{- if or .Values.clientCertificate.enabled .Values.controlPlane.enabled (eq .Values.certificate.source "secret") .Values.metricsAuth.enabled (eq .Values.certificate.source "cert-manager") }}
        {{- if .Values.clientCertificate.enabled }}
        - name: client-ca
          configMap:
            name: etcd-guard-client-ca
        {{- end }}
        {{- if .Values.controlPlane.enabled }}
        - name: node-etcd
          hostPath:
            path: /etc/kubernetes/pki/etcd
            type: DirectoryOrCreate
        {{- end }}
        {{- if or (eq .Values.certificate.source "secret") (eq .Values.certificate.source "cert-manager") }}
        - name: tls
          secret:
            secretName: {{ .Values.certificate.secretName }}
        {{- end }}
        {{- if .Values.metricsAuth.enabled }}
        - name: metrics-tls
          secret:
            secretName: etcd-guard-metrics-tls
        - name: metrics-token
          secret:
            secretName: etcd-guard-metrics-token
        {{- end }}
        {{- end }}
        {{- with .Values.extraVolumes }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      {{- end }}
      {{- with .Values.imagePullSecrets }}
      imagePullSecrets:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.topologySpreadConstraints }}
      topologySpreadConstraints:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.nodeSelector }}
      nodeSelector:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.extraInitContainers }}
      initContainers:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.dnsConfig }}
      dnsConfig:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.hostAliases }}
      hostAliases:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- if not (kindIs "invalid" .Values.hostUsers) }}
      hostUsers: {{ .Values.hostUsers }}
      {{- end }}
      {{- with .Values.runtimeClassName }}
      runtimeClassName: {{ quote . }}
      {{- end }}
      {{- with .Values.schedulerName }}
      schedulerName: {{ quote . }}
      {{- end }}
      {{- if not (kindIs "invalid" .Values.automountServiceAccountToken) }}
      automountServiceAccountToken: {{ .Values.automountServiceAccountToken }}
      {{- end }}
  {{- if not (kindIs "invalid" .Values.revisionHistoryLimit) }}
  revisionHistoryLimit: {{ .Values.revisionHistoryLimit }}
  {{- end }}

{{- define "etcd-guard.strategy" }}
rollingUpdate:
  {{- if .Values.hostNetwork.enabled }}
  maxSurge: 0
  {{- else }}
  maxSurge: 1
  {{- end }}
  {{- if .Values.hostNetwork.enabled }}
  maxUnavailable: 1
  {{- else }}
  maxUnavailable: 0
  {{- end }}
type: RollingUpdate
{{- end }}

{{- define "etcd-guard.livenessProbe" }}
failureThreshold: 6
httpGet:
  path: /healthz
  port: metrics
  {{- if .Values.metricsAuth.enabled }}
  scheme: HTTPS
  {{- end }}
periodSeconds: 10
timeoutSeconds: 5
{{- end }}

{{- define "etcd-guard.readinessProbe" }}
failureThreshold: 3
httpGet:
  path: /readyz
  port: metrics
  {{- if .Values.metricsAuth.enabled }}
  scheme: HTTPS
  {{- end }}
periodSeconds: 2
timeoutSeconds: 3
{{- end }}

{{- define "etcd-guard.containerSecurityContext" }}
allowPrivilegeEscalation: false
capabilities:
  drop:
    - ALL
readOnlyRootFilesystem: true
{{- end }}

{{- define "etcd-guard.podSecurityContext" }}
{{- if .Values.controlPlane.enabled }}
runAsNonRoot: false
{{- else }}
runAsNonRoot: true
{{- end }}
{{- if not .Values.openshift.enabled }}
{{- if .Values.controlPlane.enabled }}
runAsGroup: 0
{{- else }}
runAsGroup: 65532
{{- end }}
{{- if .Values.controlPlane.enabled }}
runAsUser: 0
{{- else }}
runAsUser: 65532
{{- end }}
{{- end }}
{{- if .Values.controlPlane.enabled }}
seLinuxOptions:
  type: spc_t
{{- end }}
seccompProfile:
  type: RuntimeDefault
{{- end }}
