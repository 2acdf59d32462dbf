{{- if eq .Values.certificate.source "cert-manager" }}
# A self-signed CA issues the serving certificate. The API server therefore trusts a renewed certificate at once, and
# the caBundle changes only when the CA does.
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  name: self-signed
  namespace: etcd-guard
  {{- include "etcd-guard.metadata" . | nindent 2 }}
spec:
  selfSigned: {}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: etcd-guard-ca
  namespace: etcd-guard
  {{- include "etcd-guard.metadata" . | nindent 2 }}
spec:
  isCA: true
  commonName: etcd-guard-ca
  secretName: etcd-guard-ca
  duration: 87600h
  # Keep the key, so that certificates signed before a renewal of the CA stay valid.
  privateKey:
    algorithm: ECDSA
    size: 256
    rotationPolicy: Never
  issuerRef:
    name: self-signed
    kind: Issuer
---
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  name: etcd-guard-ca
  namespace: etcd-guard
  {{- include "etcd-guard.metadata" . | nindent 2 }}
spec:
  ca:
    secretName: etcd-guard-ca
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: etcd-guard
  namespace: etcd-guard
  {{- include "etcd-guard.metadata" . | nindent 2 }}
spec:
  secretName: {{ .Values.certificate.secretName }}
  dnsNames:
    - etcd-guard.etcd-guard.svc
    - etcd-guard.etcd-guard.svc.cluster.local
  duration: 2160h
  renewBefore: 720h
  privateKey:
    algorithm: ECDSA
    size: 256
    rotationPolicy: Always
  usages: [digital signature, server auth]
  issuerRef:
    name: etcd-guard-ca
    kind: Issuer
{{- end }}
