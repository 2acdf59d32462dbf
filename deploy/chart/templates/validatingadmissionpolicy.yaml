{{- /* Made by `npm run chart` of deploy/webhook: change that. */}}
{{- if .Values.roleFloor.enabled }}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: leader-floor.etcd-guard.io
  labels:
    {{- include "etcd-guard.labels" . | nindent 4 }}
  {{- with include "etcd-guard.annotations" (list . "ValidatingAdmissionPolicy") }}
  annotations:
    {{- . | nindent 4 }}
  {{- end }}
spec:
  failurePolicy: Fail
  matchConditions:
    - name: not-terminating
      expression: '!has(oldObject.metadata.deletionTimestamp)'
    - name: running
      expression: "!(has(oldObject.status) && has(oldObject.status.phase) && oldObject.status.phase in ['Succeeded', 'Failed'])"
    - name: not-a-mirror
      expression: "!(has(oldObject.metadata.annotations) && 'kubernetes.io/config.mirror' in oldObject.metadata.annotations)"
    - name: not-handed-over
      expression: "!(request.userInfo.username in [ 'system:serviceaccount:kube-system:statefulset-controller', 'system:serviceaccount:kube-system:replicaset-controller', 'system:serviceaccount:kube-system:replication-controller', 'system:serviceaccount:kube-system:daemon-set-controller', 'system:serviceaccount:kube-system:job-controller', 'system:serviceaccount:kube-system:node-controller', 'system:serviceaccount:kube-system:device-taint-eviction-controller', 'system:kube-scheduler', 'system:kube-controller-manager'])"
  matchConstraints:
    namespaceSelector:
      {{- toYaml .Values.namespaceSelector | nindent 6 }}
    objectSelector:
      matchLabels:
        etcd-guard.io/role: leader
    resourceRules:
      - apiGroups:
          - ''
        apiVersions:
          - v1
        operations:
          - DELETE
        resources:
          - pods
        scope: Namespaced
  validations:
    - expression: has(namespaceObject.metadata.deletionTimestamp) || variables.reason.matches('\\S') && (!('etcd-guard.io/break-glass-until' in variables.annotations) || variables.until.matches('^[0-9]{4}-[0-9]{2}-[0-9]{2}[Tt][0-9]{2}:[0-9]{2}:[0-9]{2}([.][0-9]+)?([Zz]|[+-][0-9]{2}:[0-9]{2})$'))
      message: 'The pod is labelled etcd-guard.io/role: leader. Next: move leadership first and wait until the label has followed, or delete a follower.'
      messageExpression: 'oldObject.metadata.name + '' is labelled etcd-guard.io/role: leader. Next: move leadership first and wait until the label has followed, or delete a follower. Override (writes may stall), then delete it again: kubectl annotate pod '' + oldObject.metadata.name + '' -n '' + oldObject.metadata.namespace + '' etcd-guard.io/break-glass="REASON"'''
      reason: Forbidden
  variables:
    - name: annotations
      expression: 'has(oldObject.metadata.annotations) ? oldObject.metadata.annotations : {}'
    - name: reason
      expression: "'etcd-guard.io/break-glass' in variables.annotations ? variables.annotations['etcd-guard.io/break-glass'] : ''"
    - name: until
      expression: "'etcd-guard.io/break-glass-until' in variables.annotations ? variables.annotations['etcd-guard.io/break-glass-until'] : ''"
{{- end }}
