{{- /* Made by `npm run chart` of deploy/webhook: change that. */}}
{{- if .Values.networkPolicy.enabled }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: etcd-guard
  namespace: etcd-guard
  labels:
    {{- include "etcd-guard.labels" . | nindent 4 }}
  {{- with include "etcd-guard.annotations" (list . "NetworkPolicy") }}
  annotations:
    {{- . | nindent 4 }}
  {{- end }}
spec:
  egress:
    - {}
  ingress:
    - ports:
        - port: https
          protocol: TCP
    - from:
        {{- .Values.networkPolicy.metricsFrom | default (fromJsonArray `[{"namespaceSelector":{},"podSelector":{"matchLabels":{"app.kubernetes.io/name":"prometheus"}}}]`) | toYaml | nindent 8 }}
      ports:
        - port: metrics
          protocol: TCP
  podSelector:
    matchLabels:
      app.kubernetes.io/name: etcd-guard
  policyTypes:
    - Ingress
    - Egress
{{- end }}
