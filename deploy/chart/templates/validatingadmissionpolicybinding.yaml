{{- /* Made by `npm run chart` of deploy/webhook: change that. */}}
{{- if and .Values.autoProtect.deletionProtection (not (eq .Values.mode "audit")) }}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: deletion-protection-or-missing-crd.etcd-guard.io
  labels:
    {{- include "etcd-guard.labels" . | nindent 4 }}
  {{- with include "etcd-guard.annotations" (list . "ValidatingAdmissionPolicyBinding") }}
  annotations:
    {{- . | nindent 4 }}
  {{- end }}
spec:
  paramRef:
    parameterNotFoundAction: Allow
    selector: {}
  policyName: deletion-protection-or-missing-crd.etcd-guard.io
  validationActions:
    - Deny
{{- end }}
{{- if or (semverCompare ">=1.30.0-0" .Capabilities.KubeVersion.Version) .Values.autoProtect.deletionProtection }}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: deletion-protection.etcd-guard.io
  labels:
    {{- include "etcd-guard.labels" . | nindent 4 }}
  {{- with include "etcd-guard.annotations" (list . "ValidatingAdmissionPolicyBinding") }}
  annotations:
    {{- . | nindent 4 }}
  {{- end }}
spec:
  paramRef:
    parameterNotFoundAction: Allow
    selector: {}
  policyName: deletion-protection.etcd-guard.io
  validationActions:
    {{- if not (eq .Values.mode "audit") }}
    - Deny
    {{- end }}
    {{- if eq .Values.mode "audit" }}
    - Warn
    - Audit
    {{- end }}
{{- end }}
{{- if .Values.autoProtect.enabled }}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: auto-protect-guards.etcd-guard.io
  labels:
    {{- include "etcd-guard.labels" . | nindent 4 }}
  {{- with include "etcd-guard.annotations" (list . "ValidatingAdmissionPolicyBinding") }}
  annotations:
    {{- . | nindent 4 }}
  {{- end }}
spec:
  policyName: auto-protect-guards.etcd-guard.io
  validationActions:
    - Deny
{{- end }}
{{- if .Values.autoProtect.enabled }}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: auto-protect-namespaces.etcd-guard.io
  labels:
    {{- include "etcd-guard.labels" . | nindent 4 }}
  {{- with include "etcd-guard.annotations" (list . "ValidatingAdmissionPolicyBinding") }}
  annotations:
    {{- . | nindent 4 }}
  {{- end }}
spec:
  policyName: auto-protect-namespaces.etcd-guard.io
  validationActions:
    - Deny
{{- end }}
{{- if .Values.roleFloor.enabled }}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: leader-floor.etcd-guard.io
  labels:
    {{- include "etcd-guard.labels" . | nindent 4 }}
  {{- with include "etcd-guard.annotations" (list . "ValidatingAdmissionPolicyBinding") }}
  annotations:
    {{- . | nindent 4 }}
  {{- end }}
spec:
  policyName: leader-floor.etcd-guard.io
  validationActions:
    {{- if not (eq .Values.mode "audit") }}
    - Deny
    {{- end }}
    {{- if eq .Values.mode "audit" }}
    - Warn
    - Audit
    {{- end }}
{{- end }}
