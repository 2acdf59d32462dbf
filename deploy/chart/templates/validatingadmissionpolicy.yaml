{{- /* Made by `npm run chart` of deploy/webhook: change that. */}}
{{- if .Values.autoProtect.enabled }}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: auto-protect-guards.etcd-guard.io
  labels:
    {{- include "etcd-guard.labels" . | nindent 4 }}
  {{- with include "etcd-guard.annotations" (list . "ValidatingAdmissionPolicy") }}
  annotations:
    {{- . | nindent 4 }}
  {{- end }}
spec:
  failurePolicy: Fail
  matchConditions:
    - name: by-etcd-guard
      expression: request.userInfo.username == 'system:serviceaccount:etcd-guard:etcd-guard'
  matchConstraints:
    resourceRules:
      - apiGroups:
          - etcd-guard.io
        apiVersions:
          - '*'
        operations:
          - CREATE
          - UPDATE
          - DELETE
        resources:
          - etcdguards
  validations:
    - expression: variables.subject.metadata.?labels[?'etcd-guard.io/made-by'].orValue('') == 'auto-protect'
      message: etcd-guard may only write EtcdGuards with the label etcd-guard.io/made-by=auto-protect.
      reason: Forbidden
    - expression: request.operation == 'DELETE' || object.spec.?members.?addresses == variables.before.?members.?addresses && object.spec.?inject == variables.before.?inject
      message: etcd-guard may write neither spec.members.addresses nor spec.inject.
      reason: Forbidden
  variables:
    - name: subject
      expression: "request.operation == 'CREATE' ? object : oldObject"
    - name: before
      expression: "request.operation == 'CREATE' ? dyn({}) : oldObject.spec"
{{- end }}
{{- if .Values.autoProtect.enabled }}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: auto-protect-namespaces.etcd-guard.io
  labels:
    {{- include "etcd-guard.labels" . | nindent 4 }}
  {{- with include "etcd-guard.annotations" (list . "ValidatingAdmissionPolicy") }}
  annotations:
    {{- . | nindent 4 }}
  {{- end }}
spec:
  failurePolicy: Fail
  matchConditions:
    - name: by-etcd-guard
      expression: request.userInfo.username == 'system:serviceaccount:etcd-guard:etcd-guard'
  matchConstraints:
    resourceRules:
      - apiGroups:
          - ''
        apiVersions:
          - v1
        operations:
          - UPDATE
        resources:
          - namespaces
  validations:
    - expression: variables.before.all(key, key in variables.after && variables.after[key] == variables.before[key]) && variables.after.all(key, key in variables.before || key == 'etcd-guard.io/protect' && variables.after[key] == 'auto') && dyn(object.metadata).?annotations == dyn(oldObject.metadata).?annotations && dyn(object.metadata).?ownerReferences == dyn(oldObject.metadata).?ownerReferences && dyn(object.metadata).?finalizers == dyn(oldObject.metadata).?finalizers && object.metadata.name != 'kube-system'
      message: etcd-guard may only add the label etcd-guard.io/protect=auto to a namespace, and not to kube-system.
      reason: Forbidden
  variables:
    - name: before
      expression: oldObject.metadata.?labels.orValue({})
    - name: after
      expression: object.metadata.?labels.orValue({})
{{- end }}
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
    - name: not-a-service-account
      expression: "!request.userInfo.username.startsWith('system:serviceaccount:') || request.userInfo.username in [ 'system:serviceaccount:kube-system:generic-garbage-collector', 'system:serviceaccount:kube-system:namespace-controller', 'system:serviceaccount:kube-system:pod-garbage-collector']"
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
