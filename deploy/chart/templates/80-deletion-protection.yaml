# The API server evaluates this policy itself, once for each EtcdGuard (`params`) in the request's namespace. The
# webhook alone is not enough: tools retry a deletion forever, so they would find a moment in which etcd-guard is down.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: deletion-protection.etcd-guard.io
  {{- include "etcd-guard.metadata" . | nindent 2 }}
spec:
  # With Fail, no namespace or PVC in the cluster could be deleted while the EtcdGuard CRD is missing. The policy
  # deletion-protection-or-missing-crd fails closed, but only in labelled namespaces.
  failurePolicy: Ignore
  paramKind:
    apiVersion: etcd-guard.io/v1alpha1
    kind: EtcdGuard
  matchConstraints:
    namespaceSelector:
      matchExpressions:
        - key: etcd-guard.io/protect
          operator: NotIn
          values: [disabled]
    resourceRules:
      {{- include "etcd-guard.deletionProtection.resourceRules" . | nindent 6 }}
  {{- include "etcd-guard.deletionProtection.rules" . | nindent 2 }}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: deletion-protection.etcd-guard.io
  {{- include "etcd-guard.metadata" . | nindent 2 }}
spec:
  policyName: deletion-protection.etcd-guard.io
  paramRef:
    selector: {}
    parameterNotFoundAction: Allow
  validationActions: {{ eq .Values.mode "audit" | ternary "[Warn, Audit]" "[Deny]" }}
{{- if and .Values.autoProtect.deletionProtection (ne .Values.mode "audit") }}
---
# For up to 30 seconds after it starts, an API server may not know the kind EtcdGuard, and then skips the policy
# deletion-protection.etcd-guard.io (kubernetes/kubernetes#124237). This copy needs the same kind, but fails closed. It
# also denies deletions if the CRD is missing. That error mentions etcd-guard only through this policy's name.
#
# It has the same rules as the other policy. A rule that is always true would not be enough: each policy waits one second
# for the first list of EtcdGuards, which can arrive too late for the other policy but in time for this one.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: deletion-protection-or-missing-crd.etcd-guard.io
  {{- include "etcd-guard.metadata" . | nindent 2 }}
spec:
  failurePolicy: Fail
  paramKind:
    apiVersion: etcd-guard.io/v1alpha1
    kind: EtcdGuard
  matchConstraints:
    namespaceSelector:
      matchExpressions:
        - key: etcd-guard.io/protect
          operator: In
          values: [auto, enabled]
    resourceRules:
      {{- include "etcd-guard.deletionProtection.resourceRules" . | nindent 6 }}
  {{- include "etcd-guard.deletionProtection.rules" . | nindent 2 }}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: deletion-protection-or-missing-crd.etcd-guard.io
  {{- include "etcd-guard.metadata" . | nindent 2 }}
spec:
  policyName: deletion-protection-or-missing-crd.etcd-guard.io
  paramRef:
    selector: {}
    parameterNotFoundAction: Allow
  validationActions: [Deny]
{{- end }}
