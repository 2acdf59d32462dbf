{{- $affinity := include "etcd-guard.withoutNulls" .Values.affinity | fromYaml }}
{{- $isHostNetwork := .Values.hostNetwork.enabled }}
{{- $port := $isHostNetwork | ternary .Values.hostNetwork.port .Values.webhook.port }}
{{- $metricsPort := $isHostNetwork | ternary .Values.hostNetwork.metricsPort 8080 }}
{{- $isCertificateGiven := ne .Values.certificate.source "self" }}
{{- $hasVolumes := or .Values.clientCertificate.enabled .Values.controlPlane.enabled $isCertificateGiven .Values.metricsAuth.enabled }}
# The replicas share state only through the API server, so either replica can answer any admission request.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: etcd-guard
  namespace: etcd-guard
  labels:
    app.kubernetes.io/name: etcd-guard
    {{- include "etcd-guard.labels" . | nindent 4 }}
  {{- include "etcd-guard.annotations" (list . .Values.deploymentAnnotations) | nindent 2 }}
spec:
  replicas: {{ .Values.replicaCount }}
  {{- if or $hasVolumes $isHostNetwork }}
  # New pods can't start without their volumes, or without a suitable node. Report that after two minutes.
  progressDeadlineSeconds: 120
  {{- end }}
  {{- if not (kindIs "invalid" .Values.revisionHistoryLimit) }}
  revisionHistoryLimit: {{ .Values.revisionHistoryLimit }}
  {{- end }}
  selector:
    matchLabels:
      app.kubernetes.io/name: etcd-guard
  strategy:
    {{- include "etcd-guard.merged" (list . "etcd-guard.strategy" .Values.strategy) | nindent 4 }}
  template:
    metadata:
      labels:
        app.kubernetes.io/name: etcd-guard
        {{- with .Values.podLabels }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      annotations:
        {{- include "etcd-guard.withDefaults" (list .Values.podAnnotations (dict "kubectl.kubernetes.io/default-container" "etcd-guard")) | nindent 8 }}
    spec:
      serviceAccountName: etcd-guard
      # A high priority, because etcd's pods can't be deleted while no replica runs. Some clusters allow this class
      # outside kube-system only with a ResourceQuota.
      priorityClassName: {{ .Values.priorityClassName | quote }}
      nodeSelector:
        {{- include "etcd-guard.merged" (list . "etcd-guard.nodeSelector" .Values.nodeSelector) | nindent 8 }}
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
      affinity:
        {{- if and .Values.controlPlane.enabled (not (hasKey $affinity "nodeAffinity")) }}
        nodeAffinity:
          # With a preferred affinity, replicas would run on workers if the cluster has over 100 nodes, or if the
          # control-plane nodes are full.
          requiredDuringSchedulingIgnoredDuringExecution:
            nodeSelectorTerms:
              - matchExpressions:
                  - key: node-role.kubernetes.io/control-plane
                    operator: Exists
              # Also accept the workers of EKS, GKE and AKS, because those clusters have no control-plane nodes.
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
        # Prefer different nodes and zones. On a cluster of one node, both replicas run there.
        # There are no topologySpreadConstraints: one for zones would disable the others on nodes without a zone label.
        # Without any, the scheduler's default constraints apply, which spread the pods of each ReplicaSet.
        #
        # With matchLabelKeys, a new replica avoids only other new replicas. Otherwise old and terminating pods could
        # push both onto one node during a rollout. Kubernetes 1.30 ignores that field.
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            {{- range list "kubernetes.io/hostname" "topology.kubernetes.io/zone" }}
            - weight: 100
              podAffinityTerm:
                topologyKey: {{ . }}
                labelSelector:
                  matchLabels:
                    app.kubernetes.io/name: etcd-guard
                matchLabelKeys: [pod-template-hash]
            {{- end }}
        {{- end }}
        {{- with $affinity }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      # The default covers --shutdown-delay, and then at most 20 s for requests in flight.
      terminationGracePeriodSeconds: {{ .Values.terminationGracePeriodSeconds | default 40 }}
      enableServiceLinks: false
      {{- if $isHostNetwork }}
      hostNetwork: true
      {{- end }}
      {{- if or $isHostNetwork .Values.dnsPolicy }}
      # By default, keep using the cluster's DNS, because spec.members.addresses may contain Service names.
      dnsPolicy: {{ .Values.dnsPolicy | default "ClusterFirstWithHostNet" }}
      {{- end }}
      {{- range $field := list "dnsConfig" "hostAliases" "imagePullSecrets" "runtimeClassName" "schedulerName" "topologySpreadConstraints" }}
      {{- with get $.Values $field }}
      {{- dict $field . | toYaml | nindent 6 }}
      {{- end }}
      {{- end }}
      {{- if not (kindIs "invalid" .Values.hostUsers) }}
      hostUsers: {{ .Values.hostUsers }}
      {{- end }}
      {{- if not (kindIs "invalid" .Values.automountServiceAccountToken) }}
      automountServiceAccountToken: {{ .Values.automountServiceAccountToken }}
      {{- end }}
      securityContext:
        {{- include "etcd-guard.merged" (list . "etcd-guard.podSecurityContext" .Values.podSecurityContext) | nindent 8 }}
      {{- with .Values.extraInitContainers }}
      initContainers:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      containers:
        - name: etcd-guard
          image: {{ include "etcd-guard.image" . }}
          {{- with .Values.image.pullPolicy }}
          imagePullPolicy: {{ . }}
          {{- end }}
          args:
            - serve
            # Must match the port "https". The control plane of a private GKE cluster can reach only 443 and 10250.
            - --listen=:{{ $port }}
            - --metrics-listen=:{{ $metricsPort }}
            # Keep serving after SIGTERM, because kube-proxy on a busy node takes seconds to remove the endpoint.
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
            # The common name or a DNS name in the API servers' client certificate.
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
            {{- if $isCertificateGiven }}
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
            # The namespace of the certificate's Secret and of the Lease.
            - name: POD_NAMESPACE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.namespace
            {{- if .Values.autoProtect.secrets }}
            # Tells commands that you run in the pod about the permission, because they can't see the flag above.
            - name: ETCD_GUARD_READS_ALL_SECRETS
              value: 'true'
            {{- end }}
            {{- with .Values.extraEnv }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          {{- with .Values.extraEnvFrom }}
          envFrom:
            {{- toYaml . | nindent 12 }}
          {{- end }}
          ports:
            - name: https
              containerPort: {{ $port }}
              protocol: TCP
            - name: metrics
              containerPort: {{ $metricsPort }}
              protocol: TCP
          readinessProbe:
            {{- include "etcd-guard.merged" (list . "etcd-guard.readinessProbe" .Values.readinessProbe) | nindent 12 }}
          livenessProbe:
            {{- include "etcd-guard.merged" (list . "etcd-guard.livenessProbe" .Values.livenessProbe) | nindent 12 }}
          # The heap size follows the memory limit. docs/reference/performance.md shows how much memory many EtcdGuards
          # need. On a busy node a replica gets only the requested CPU, and must still answer a drain's evictions in
          # time. A CPU limit would only delay responses.
          resources:
            {{- include "etcd-guard.withoutNulls" .Values.resources | nindent 12 }}
          securityContext:
            {{- include "etcd-guard.merged" (list . "etcd-guard.containerSecurityContext" .Values.containerSecurityContext) | nindent 12 }}
          {{- if or $hasVolumes .Values.extraVolumeMounts }}
          volumeMounts:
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
            {{- if $isCertificateGiven }}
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
            {{- with .Values.extraVolumeMounts }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          {{- end }}
        {{- with .Values.extraContainers }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      {{- if or $hasVolumes .Values.extraVolumes }}
      volumes:
        {{- if .Values.clientCertificate.enabled }}
        - name: client-ca
          configMap:
            name: etcd-guard-client-ca
        {{- end }}
        {{- if .Values.controlPlane.enabled }}
        # Mount the directory, because a mount of a single file would keep the old certificate after a renewal.
        - name: node-etcd
          hostPath:
            path: /etc/kubernetes/pki/etcd
            # With the type Directory, a rollout would hang on a node that lacks this directory.
            type: DirectoryOrCreate
        {{- end }}
        {{- if $isCertificateGiven }}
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
        {{- with .Values.extraVolumes }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      {{- end }}
{{- if .Values.podDisruptionBudget.enabled }}
---
# A drain evicts one replica at a time. Replicas that are not ready can always be evicted, so that a broken replica does
# not block the drain of its node.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: etcd-guard
  namespace: etcd-guard
  {{- include "etcd-guard.metadata" . | nindent 2 }}
spec:
  maxUnavailable: 1
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels:
      app.kubernetes.io/name: etcd-guard
{{- end }}
{{- if .Values.priorityClassName }}
---
# Some clusters, including GKE, allow the system-* priority classes outside kube-system only if a quota covers them.
apiVersion: v1
kind: ResourceQuota
metadata:
  name: critical-pods
  namespace: etcd-guard
  {{- include "etcd-guard.metadata" . | nindent 2 }}
spec:
  hard:
    pods: '10'
  scopeSelector:
    matchExpressions:
      - scopeName: PriorityClass
        operator: In
        values: [{{ .Values.priorityClassName }}]
{{- end }}
