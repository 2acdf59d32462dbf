{{- /* Made by `npm run chart` of deploy/webhook: change that. */}}
{{- if and .Values.autoProtect.deletionProtection (not (eq .Values.mode "audit")) }}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: deletion-protection-or-missing-crd.etcd-guard.io
  labels:
    {{- include "etcd-guard.labels" . | nindent 4 }}
  {{- with include "etcd-guard.annotations" (list . "ValidatingAdmissionPolicy") }}
  annotations:
    {{- . | nindent 4 }}
  {{- end }}
spec:
  failurePolicy: Fail
  matchConditions:
    - name: has-deletion-protection
      expression: params.spec.?policy.?deletionProtection.orValue(false) == true
    - name: has-recorded-a-claim
      expression: params.?status.?volumes.orValue({}).exists(uid, has(params.status.volumes[uid].claim))
    - name: not-terminating
      expression: '!has(oldObject.metadata.deletionTimestamp)'
    - name: caller-not-exempt
      expression: "!params.spec.?policy.?exempt.orValue([]).exists(entry, entry.startsWith('group:') ? request.userInfo.?groups.orValue([]).exists(group, entry == 'group:' + group) : entry == request.userInfo.username)"
  matchConstraints:
    namespaceSelector:
      matchExpressions:
        - key: etcd-guard.io/protect
          operator: In
          values:
            - auto
            - enabled
    resourceRules:
      - apiGroups:
          - ''
        apiVersions:
          - v1
        operations:
          - DELETE
        resources:
          - namespaces
          - persistentvolumeclaims
      - apiGroups:
          - etcd-guard.io
        apiVersions:
          - v1alpha1
        operations:
          - DELETE
        resources:
          - etcdguards
  paramKind:
    apiVersion: etcd-guard.io/v1alpha1
    kind: EtcdGuard
  validations:
    - expression: request.kind.kind != 'Namespace'
      messageExpression: "'This namespace has the data of ' + variables.cluster + ', which has deletion protection. To delete the data, first ' + variables.lift"
      reason: Forbidden
    - expression: variables.target.metadata.uid != variables.guard.metadata.uid || variables.isNamespaceTerminating || variables.isGarbageCollector && variables.target.metadata.?ownerReferences.orValue([]).exists(owner, owner.kind == 'PersistentVolumeClaim') || request.userInfo.username == 'system:serviceaccount:etcd-guard:etcd-guard'
      messageExpression: "'This EtcdGuard keeps the PVCs of ' + variables.cluster + ', which has deletion protection. To leave them unprotected, first ' + variables.lift"
      reason: Forbidden
    - expression: "!variables.guard.status.volumes[?variables.target.metadata.uid].?claim.hasValue() || variables.isNamespaceTerminating || variables.hasBreakGlass || !variables.isKeptFromCollector && (variables.target.?status.?phase.orValue('') == 'Lost' || has(variables.guard.status.leader) && variables.isReviewed)"
      messageExpression: '''This PVC has data of '' + variables.cluster + '', which has deletion protection, and '' + (!has(variables.guard.status.leader) ? ''is stopped or has no leader. '' : variables.isKeptFromCollector ? ''its member is not known to be removed from etcd. '' : ''its namespace lacks the label by which etcd-guard is asked. '') + (request.userInfo.username.contains(''argocd'') ? ''To start etcd on it again, sync once without pruning: Argo CD applies nothing while a prune is refused. '' : '''') + (variables.isGarbageCollector && has(variables.target.metadata.ownerReferences) ? ''To keep the PVC, remove its owner reference: kubectl patch '' + variables.claim + '' --type=merge -p \''{"metadata":{"ownerReferences":null}}\'' ; to'' : ''To'') + '' delete only this PVC, and lose its data: kubectl annotate --overwrite '' + variables.claim + '' etcd-guard.io/break-glass="REASON"'' + (''etcd-guard.io/break-glass-until'' in variables.annotations ? '' etcd-guard.io/break-glass-until-'' : '''') + '' ; to delete all data, first '' + variables.lift'
      reason: Forbidden
  variables:
    - name: target
      expression: dyn(oldObject)
    - name: guard
      expression: dyn(params)
    - name: annotations
      expression: variables.target.metadata.?annotations.orValue({})
    - name: isNamespaceTerminating
      expression: has(namespaceObject.metadata.deletionTimestamp)
    - name: labels
      expression: namespaceObject.metadata.?labels.orValue({})
    - name: isSelected
      expression: {{ include "etcd-guard.isSelected" . | quote }}
    - name: isReviewed
      expression: variables.isSelected || variables.labels[?'etcd-guard.io/protect'].orValue('') == 'auto'
    - name: isGarbageCollector
      expression: request.userInfo.username in ['system:serviceaccount:kube-system:generic-garbage-collector', 'system:kube-controller-manager']
    - name: hasBreakGlass
      expression: variables.annotations[?'etcd-guard.io/break-glass'].orValue('').trim() != '' && variables.annotations[?'etcd-guard.io/break-glass-until'].optMap(end, end.matches('^[0-9]{4}-[0-9]{2}-[0-9]{2}[Tt][0-9]{2}:[0-9]{2}:[0-9]{2}([.][0-9]+)?([Zz]|[+-][0-9]{2}:[0-9]{2})$') && timestamp(end.upperAscii()) > timestamp(variables.guard.status.?lastCheckTime.orValue('1970-01-01T00:00:00Z')) ).orValue(true)
    - name: isKeptFromCollector
      expression: variables.isGarbageCollector && !variables.guard.status.volumes[?variables.target.metadata.uid].?removed.orValue(false)
    - name: cluster
      expression: "'etcd cluster ' + request.namespace + '/' + variables.guard.metadata.name"
    - name: isGuardManaged
      expression: "['meta.helm.sh/release-name', 'argocd.argoproj.io/tracking-id', 'argocd.argoproj.io/instance', 'app.kubernetes.io/instance', 'kustomize.toolkit.fluxcd.io/name'].exists(key, key in variables.guard.metadata.?labels.orValue({}) || key in variables.guard.metadata.?annotations.orValue({}))"
    - name: lift
      expression: '''turn deletion protection off'' + (variables.isGuardManaged ? '' (a tool manages the EtcdGuard: set the field there, in an earlier commit)'' : '''') + '', and on again afterwards if you keep this etcd: kubectl patch etcdguard '' + variables.guard.metadata.name + '' -n '' + request.namespace + '' --type=merge -p \''{"spec":{"policy":{"deletionProtection":false}}}\'''''
    - name: claim
      expression: "'pvc ' + variables.target.metadata.name + ' -n ' + request.namespace"
{{- end }}
{{- if or (semverCompare ">=1.30.0-0" .Capabilities.KubeVersion.Version) .Values.autoProtect.deletionProtection }}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: deletion-protection.etcd-guard.io
  labels:
    {{- include "etcd-guard.labels" . | nindent 4 }}
  {{- with include "etcd-guard.annotations" (list . "ValidatingAdmissionPolicy") }}
  annotations:
    {{- . | nindent 4 }}
  {{- end }}
spec:
  failurePolicy: Ignore
  matchConditions:
    - name: has-deletion-protection
      expression: params.spec.?policy.?deletionProtection.orValue(false) == true
    - name: has-recorded-a-claim
      expression: params.?status.?volumes.orValue({}).exists(uid, has(params.status.volumes[uid].claim))
    - name: not-terminating
      expression: '!has(oldObject.metadata.deletionTimestamp)'
    - name: caller-not-exempt
      expression: "!params.spec.?policy.?exempt.orValue([]).exists(entry, entry.startsWith('group:') ? request.userInfo.?groups.orValue([]).exists(group, entry == 'group:' + group) : entry == request.userInfo.username)"
  matchConstraints:
    namespaceSelector:
      matchExpressions:
        - key: etcd-guard.io/protect
          operator: NotIn
          values:
            - disabled
    resourceRules:
      - apiGroups:
          - ''
        apiVersions:
          - v1
        operations:
          - DELETE
        resources:
          - namespaces
          - persistentvolumeclaims
      - apiGroups:
          - etcd-guard.io
        apiVersions:
          - v1alpha1
        operations:
          - DELETE
        resources:
          - etcdguards
  paramKind:
    apiVersion: etcd-guard.io/v1alpha1
    kind: EtcdGuard
  validations:
    {{- if not (eq .Values.mode "audit") }}
    - expression: request.kind.kind != 'Namespace'
      messageExpression: "'This namespace has the data of ' + variables.cluster + ', which has deletion protection. To delete the data, first ' + variables.lift"
      reason: Forbidden
    - expression: variables.target.metadata.uid != variables.guard.metadata.uid || variables.isNamespaceTerminating || variables.isGarbageCollector && variables.target.metadata.?ownerReferences.orValue([]).exists(owner, owner.kind == 'PersistentVolumeClaim') || request.userInfo.username == 'system:serviceaccount:etcd-guard:etcd-guard'
      messageExpression: "'This EtcdGuard keeps the PVCs of ' + variables.cluster + ', which has deletion protection. To leave them unprotected, first ' + variables.lift"
      reason: Forbidden
    - expression: "!variables.guard.status.volumes[?variables.target.metadata.uid].?claim.hasValue() || variables.isNamespaceTerminating || variables.hasBreakGlass || !variables.isKeptFromCollector && (variables.target.?status.?phase.orValue('') == 'Lost' || has(variables.guard.status.leader) && variables.isReviewed)"
      messageExpression: '''This PVC has data of '' + variables.cluster + '', which has deletion protection, and '' + (!has(variables.guard.status.leader) ? ''is stopped or has no leader. '' : variables.isKeptFromCollector ? ''its member is not known to be removed from etcd. '' : ''its namespace lacks the label by which etcd-guard is asked. '') + (request.userInfo.username.contains(''argocd'') ? ''To start etcd on it again, sync once without pruning: Argo CD applies nothing while a prune is refused. '' : '''') + (variables.isGarbageCollector && has(variables.target.metadata.ownerReferences) ? ''To keep the PVC, remove its owner reference: kubectl patch '' + variables.claim + '' --type=merge -p \''{"metadata":{"ownerReferences":null}}\'' ; to'' : ''To'') + '' delete only this PVC, and lose its data: kubectl annotate --overwrite '' + variables.claim + '' etcd-guard.io/break-glass="REASON"'' + (''etcd-guard.io/break-glass-until'' in variables.annotations ? '' etcd-guard.io/break-glass-until-'' : '''') + '' ; to delete all data, first '' + variables.lift'
      reason: Forbidden
    {{- end }}
    {{- if eq .Values.mode "audit" }}
    - expression: request.kind.kind != 'Namespace'
      messageExpression: "'etcd-guard (audit mode) would deny this request (DeletionProtected): this namespace has the data of ' + variables.cluster + '.'"
      reason: Forbidden
    - expression: variables.target.metadata.uid != variables.guard.metadata.uid || variables.isNamespaceTerminating || variables.isGarbageCollector && variables.target.metadata.?ownerReferences.orValue([]).exists(owner, owner.kind == 'PersistentVolumeClaim') || request.userInfo.username == 'system:serviceaccount:etcd-guard:etcd-guard'
      messageExpression: "'etcd-guard (audit mode) would deny this request (DeletionProtected): this EtcdGuard records the PVCs of ' + variables.cluster + '.'"
      reason: Forbidden
    - expression: "!variables.guard.status.volumes[?variables.target.metadata.uid].?claim.hasValue() || variables.isNamespaceTerminating || variables.hasBreakGlass || !variables.isKeptFromCollector && (variables.target.?status.?phase.orValue('') == 'Lost' || has(variables.guard.status.leader) && variables.isReviewed)"
      messageExpression: "'etcd-guard (audit mode) would deny this request (DeletionProtected): this PVC has data of ' + variables.cluster + '.'"
      reason: Forbidden
    {{- end }}
  variables:
    - name: target
      expression: dyn(oldObject)
    - name: guard
      expression: dyn(params)
    - name: annotations
      expression: variables.target.metadata.?annotations.orValue({})
    - name: isNamespaceTerminating
      expression: has(namespaceObject.metadata.deletionTimestamp)
    - name: labels
      expression: namespaceObject.metadata.?labels.orValue({})
    - name: isSelected
      expression: {{ include "etcd-guard.isSelected" . | quote }}
    - name: isReviewed
      expression: variables.isSelected || variables.labels[?'etcd-guard.io/protect'].orValue('') == 'auto'
    - name: isGarbageCollector
      expression: request.userInfo.username in ['system:serviceaccount:kube-system:generic-garbage-collector', 'system:kube-controller-manager']
    - name: hasBreakGlass
      expression: variables.annotations[?'etcd-guard.io/break-glass'].orValue('').trim() != '' && variables.annotations[?'etcd-guard.io/break-glass-until'].optMap(end, end.matches('^[0-9]{4}-[0-9]{2}-[0-9]{2}[Tt][0-9]{2}:[0-9]{2}:[0-9]{2}([.][0-9]+)?([Zz]|[+-][0-9]{2}:[0-9]{2})$') && timestamp(end.upperAscii()) > timestamp(variables.guard.status.?lastCheckTime.orValue('1970-01-01T00:00:00Z')) ).orValue(true)
    - name: isKeptFromCollector
      expression: variables.isGarbageCollector && !variables.guard.status.volumes[?variables.target.metadata.uid].?removed.orValue(false)
    - name: cluster
      expression: "'etcd cluster ' + request.namespace + '/' + variables.guard.metadata.name"
    - name: isGuardManaged
      expression: "['meta.helm.sh/release-name', 'argocd.argoproj.io/tracking-id', 'argocd.argoproj.io/instance', 'app.kubernetes.io/instance', 'kustomize.toolkit.fluxcd.io/name'].exists(key, key in variables.guard.metadata.?labels.orValue({}) || key in variables.guard.metadata.?annotations.orValue({}))"
    - name: lift
      expression: '''turn deletion protection off'' + (variables.isGuardManaged ? '' (a tool manages the EtcdGuard: set the field there, in an earlier commit)'' : '''') + '', and on again afterwards if you keep this etcd: kubectl patch etcdguard '' + variables.guard.metadata.name + '' -n '' + request.namespace + '' --type=merge -p \''{"spec":{"policy":{"deletionProtection":false}}}\'''''
    - name: claim
      expression: "'pvc ' + variables.target.metadata.name + ' -n ' + request.namespace"
{{- end }}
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
  {{- if eq .Values.mode "audit" }}
  failurePolicy: Ignore
  {{- else }}
  failurePolicy: Fail
  {{- end }}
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
    {{- if not (eq .Values.mode "audit") }}
    - expression: has(namespaceObject.metadata.deletionTimestamp) || variables.reason.matches('\\S') && (!('etcd-guard.io/break-glass-until' in variables.annotations) || variables.until.matches('^[0-9]{4}-[0-9]{2}-[0-9]{2}[Tt][0-9]{2}:[0-9]{2}:[0-9]{2}([.][0-9]+)?([Zz]|[+-][0-9]{2}:[0-9]{2})$'))
      message: 'The pod is labelled etcd-guard.io/role: leader. Next: move leadership first and wait until the label has followed, or delete a follower.'
      messageExpression: 'oldObject.metadata.name + '' is labelled etcd-guard.io/role: leader. Next: move leadership first and wait until the label has followed, or delete a follower. Override (writes may stall), then delete it again: kubectl annotate pod '' + oldObject.metadata.name + '' -n '' + oldObject.metadata.namespace + '' etcd-guard.io/break-glass="REASON"'''
      reason: Forbidden
    {{- end }}
    {{- if eq .Values.mode "audit" }}
    - expression: has(namespaceObject.metadata.deletionTimestamp) || variables.reason.matches('\\S') && (!('etcd-guard.io/break-glass-until' in variables.annotations) || variables.until.matches('^[0-9]{4}-[0-9]{2}-[0-9]{2}[Tt][0-9]{2}:[0-9]{2}:[0-9]{2}([.][0-9]+)?([Zz]|[+-][0-9]{2}:[0-9]{2})$'))
      message: 'etcd-guard (audit mode) would deny this request (LeaderProtected): the pod is labelled etcd-guard.io/role: leader.'
      messageExpression: "'etcd-guard (audit mode) would deny this request (LeaderProtected): ' + oldObject.metadata.name + ' is labelled etcd-guard.io/role: leader.'"
      reason: Forbidden
    {{- end }}
  variables:
    - name: annotations
      expression: 'has(oldObject.metadata.annotations) ? oldObject.metadata.annotations : {}'
    - name: reason
      expression: "'etcd-guard.io/break-glass' in variables.annotations ? variables.annotations['etcd-guard.io/break-glass'] : ''"
    - name: until
      expression: "'etcd-guard.io/break-glass-until' in variables.annotations ? variables.annotations['etcd-guard.io/break-glass-until'] : ''"
{{- end }}
