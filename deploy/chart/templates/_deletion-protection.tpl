{{- /* The requests that both policies in 80-deletion-protection.yaml check. */}}
{{- define "etcd-guard.deletionProtection.resourceRules" -}}
- apiGroups: ['']
  apiVersions: [v1]
  operations: [DELETE]
  resources: [namespaces, persistentvolumeclaims]
- apiGroups: [etcd-guard.io]
  apiVersions: [v1alpha1]
  operations: [DELETE]
  resources: [etcdguards]
{{- end }}

{{- /*
The rules of both policies. Audit mode has its own messages, because the others say that the data is protected and how
to delete it anyway, which would be wrong after a deletion that has succeeded.
*/}}
{{- define "etcd-guard.deletionProtection.rules" -}}
matchConditions:
  - name: has-deletion-protection
    expression: params.spec.?policy.?deletionProtection.orValue(true) == true
  # The policy runs once for each EtcdGuard of the namespace, so this skips those that the object does not concern.
  # Entries without a claim belong to pods whose data is not on a PVC.
  - name: concerns-a-recorded-claim
    expression: >-
      request.kind.kind == 'PersistentVolumeClaim' ? params.?status.?volumes[?oldObject.metadata.uid].?claim.hasValue() :
      (request.kind.kind == 'Namespace' || oldObject.metadata.uid == params.metadata.uid) &&
      params.?status.?volumes.orValue({}).exists(uid, has(params.status.volumes[uid].claim))
  - name: not-terminating
    expression: '!has(oldObject.metadata.deletionTimestamp)'
  - name: caller-not-exempt
    expression: >-
      !params.spec.?policy.?exempt.orValue([]).exists(entry, entry.startsWith('group:') ?
      request.userInfo.?groups.orValue([]).exists(group, entry == 'group:' + group) :
      entry == request.userInfo.username)
variables:
  # Use oldObject to identify the object, because request.name is empty when a collection is deleted. dyn() is needed
  # because each expression is type-checked against all three kinds.
  - name: target
    expression: dyn(oldObject)
  - name: guard
    expression: dyn(params)
  - name: annotations
    expression: variables.target.metadata.?annotations.orValue({})
  # namespaceObject is null in a request for a namespace, so the next two variables apply only to the other kinds.
  - name: isNamespaceTerminating
    expression: has(namespaceObject.metadata.deletionTimestamp)
  # Must match the webhooks' namespaceSelector.
  - name: isReviewed
    expression: >-
      namespaceObject.metadata.?labels[?'etcd-guard.io/protect'].orValue('') in ['enabled', 'auto'] &&
      request.namespace != 'etcd-guard'
  # If controllers don't use separate service accounts, they all run as system:kube-controller-manager.
  - name: isGarbageCollector
    expression: >-
      request.userInfo.username in
      ['system:serviceaccount:kube-system:generic-garbage-collector', 'system:kube-controller-manager']
  - name: hasBreakGlassReason
    expression: variables.annotations[?'etcd-guard.io/break-glass'].orValue('').trim() != ''
  - name: breakGlassEnd
    expression: variables.annotations[?'etcd-guard.io/break-glass-until'].orValue('')
  - name: isBreakGlassEndValid
    expression: >-
      variables.breakGlassEnd.matches('^[0-9]{4}-[0-9]{2}-[0-9]{2}[Tt][0-9]{2}:[0-9]{2}:[0-9]{2}([.][0-9]+)?([Zz]|[+-][0-9]{2}:[0-9]{2})$')
  - name: lastCheckTime
    expression: variables.guard.status.?lastCheckTime.orValue('1970-01-01T00:00:00Z')
  # CEL has no clock, so break-glass counts as expired only if it ended before etcd-guard's last check.
  - name: hasBreakGlass
    expression: >-
      variables.hasBreakGlassReason &&
      (!('etcd-guard.io/break-glass-until' in variables.annotations) ||
      variables.isBreakGlassEndValid && timestamp(variables.breakGlassEnd.upperAscii()) > timestamp(variables.lastCheckTime))
  - name: waitsForGuard
    expression: >-
      {{- include "etcd-guard.cel.claimWaitsForGuard" . | nindent 6 }}
  - name: volumes
    expression: variables.guard.status.volumes
  - name: record
    expression: variables.volumes[variables.target.metadata.uid]
  # A record has no member, cluster id or raft index until its member has answered etcd-guard.
  - name: hasAnswered
    expression: has(variables.record.member)
  - name: isRemoved
    expression: variables.record.?removed.orValue(false)
  # The garbage collector retries forever, and would find a moment in which the member or etcd-guard is down. Where no
  # removal can be seen, it gets only a PVC that a scale-down has given to its pod.
  - name: isKeptFromCollector
    expression: >-
      variables.isGarbageCollector && !(variables.hasAnswered ? variables.isRemoved :
      variables.target.metadata.?ownerReferences.orValue([]).exists(owner, owner.kind == 'Pod'))
  - name: healthyVoters
    expression: >-
      variables.guard.status.?members.orValue([]).filter(one,
      has(one.id) && one.health == 'Healthy' && one.?role.orValue('') != 'Learner')
  # A member still runs on a PVC that is being deleted, but loses its data with its pod.
  - name: remainingVoters
    expression: variables.healthyVoters.filter(one, !one.?dataAtRisk.orValue(false)).map(one, one.id)
  - name: isHealthyVoter
    expression: variables.healthyVoters.exists(one, one.id == variables.record.member)
  # The status may be old. If the PVCs of a quorum are kept, one of them also has each write that was made since.
  - name: hasRemainingQuorum
    expression: 2 * size(variables.remainingVoters) > variables.guard.status.?voters.orValue(0)
  # The leader has all data of a healthy learner, whose raft index is higher if it has answered after the next write.
  - name: leaderOfLearner
    expression: >-
      variables.guard.status.?members.orValue([]).exists(one,
      one.?id.orValue('') == variables.record.member && one.health == 'Healthy' && one.?role.orValue('') == 'Learner') ?
      variables.healthyVoters.filter(one, one.?role.orValue('') == 'Leader').map(one, one.id) : []
  # Members that came back empty are healthy too. The raft indexes are compared as text, because uint() fails on some that
  # the CRD accepts, and the policy ignores an expression that fails.
  - name: isDataOnRemainingVoter
    expression: >-
      variables.volumes.exists(uid, has(variables.volumes[uid].claim) && has(variables.volumes[uid].member) &&
      variables.volumes[uid].member in variables.remainingVoters &&
      variables.volumes[uid].clusterId == variables.record.clusterId &&
      (variables.volumes[uid].member in variables.leaderOfLearner ||
      (size(variables.volumes[uid].raftIndex) == size(variables.record.raftIndex) ?
      variables.volumes[uid].raftIndex >= variables.record.raftIndex :
      size(variables.volumes[uid].raftIndex) > size(variables.record.raftIndex))))
  - name: conditionReasons
    expression: variables.guard.status.?conditions.orValue([]).map(one, one.?reason.orValue(''))
  # AKS adds the first two exclusions to the namespaceSelector of every webhook. The status reports any other.
  - name: mayBeExcluded
    expression: >-
      namespaceObject.metadata.?labels[?'control-plane'].orValue('') == 'true' ||
      namespaceObject.metadata.?labels[?'kubernetes.azure.com/managedby'].orValue('') == 'aks' ||
      'NamespaceNotLabelled' in variables.conditionReasons
  # Metrics have no cluster id, so a leader and a health that come from them decide on no PVC.
  - name: isAskedByMetrics
    expression: variables.guard.status.?conditions.orValue([]).exists(one, one.type == 'MetricsReachable')
  - name: hasLeader
    expression: has(variables.guard.status.leader) && !variables.isAskedByMetrics
  # The healthy members may be the damaged ones.
  - name: hasCorruptAlarm
    expression: "'CorruptAlarm' in variables.conditionReasons"
  - name: isSpare
    expression: >-
      variables.isRemoved ||
      !variables.isHealthyVoter && !variables.hasCorruptAlarm &&
      variables.hasRemainingQuorum && variables.isDataOnRemainingVoter
  # The remaining variables are used in the messages. The API server accepts no line break in a message, so each
  # message names its reason before its commands.
  - name: cluster
    expression: "'etcd cluster ' + request.namespace + '/' + variables.guard.metadata.name"
  - name: isGuardManaged
    expression: >-
      ['meta.helm.sh/release-name', 'argocd.argoproj.io/tracking-id', 'argocd.argoproj.io/instance',
      'app.kubernetes.io/instance', 'kustomize.toolkit.fluxcd.io/name'].exists(key,
      key in variables.guard.metadata.?labels.orValue({}) || key in variables.guard.metadata.?annotations.orValue({}))
  # Without deletion protection, the webhook still keeps the PVCs of a running etcd cluster, unless it is suspended.
  - name: needsSuspension
    expression: >-
      request.kind.kind == 'PersistentVolumeClaim' &&
      !variables.conditionReasons.exists(reason, reason in ['NoPodSelected', 'NeedsSecrets']) &&
      (!variables.isAskedByMetrics || has(variables.guard.status.quorumSeenTime))
  - name: lift
    expression: >-
      'turn deletion protection off' + (variables.needsSuspension ? ' and suspend the EtcdGuard' : '') +
      (variables.isGuardManaged ? ' (a tool manages the EtcdGuard: make the change there, in an earlier commit)' : '') +
      ', and undo that afterwards if you keep this etcd (if the command is Forbidden, see docs/operate/remove-etcd.md#if-you-may-not-change-the-etcdguard)' +
      ': kubectl patch etcdguard ' + variables.guard.metadata.name + ' -n ' + request.namespace + ' --type=merge -p \'{"spec":{' +
      (variables.needsSuspension ? '"suspend":true,' : '') + '"policy":{"deletionProtection":false}}}\''
  - name: claim
    expression: "'pvc ' + variables.target.metadata.name + ' -n ' + request.namespace"
  - name: whyUnknown
    expression: >-
      'etcd-guard can\'t tell whether other members have that data, because ' +
      ('NeedsSecrets' in variables.conditionReasons || variables.isAskedByMetrics ?
      'it has no credentials that work for this etcd cluster' : 'the PVC\'s member has never answered it')
  # The printed override takes its end from the user's clock. If that is late, the override has ended when it is set.
  - name: breakGlassProblem
    expression: >-
      !variables.hasBreakGlassReason ? 'etcd-guard.io/break-glass is blank, but requires a reason' :
      !variables.isBreakGlassEndValid ? 'etcd-guard.io/break-glass-until is not an RFC 3339 time' :
      'it ended at ' + variables.breakGlassEnd + ', and etcd-guard\'s last check was at ' + variables.lastCheckTime +
      '. If you have just set it, check your machine\'s clock'
validations:
  - expression: request.kind.kind != 'Namespace'
    reason: Forbidden
    messageExpression: >-
      {{- if eq .Values.mode "audit" }}
      'etcd-guard (audit mode) would deny this request (DeletionProtected): this namespace has the data of ' +
      variables.cluster + '.'
      {{- else }}
      'This namespace has the data of ' + variables.cluster + ', which has deletion protection.
      Reason: DeletionProtected. To delete the data, first ' + variables.lift
      {{- end }}
  # An EtcdGuard can be deleted in a Terminating namespace, which would otherwise hang. The garbage collector can
  # delete an EtcdGuard that PVCs own, because it does so only after the last of those PVCs is gone. The owner is
  # checked because a PVC becomes an owner only some time after it is recorded.
  - expression: >-
      variables.target.metadata.uid != variables.guard.metadata.uid ||
      variables.isNamespaceTerminating ||
      variables.isGarbageCollector &&
      variables.target.metadata.?ownerReferences.orValue([]).exists(owner, owner.kind == 'PersistentVolumeClaim') ||
      request.userInfo.username == 'system:serviceaccount:etcd-guard:etcd-guard'
    reason: Forbidden
    messageExpression: >-
      {{- if eq .Values.mode "audit" }}
      'etcd-guard (audit mode) would deny this request (DeletionProtected): this EtcdGuard records the PVCs of ' +
      variables.cluster + '.'
      {{- else }}
      'This EtcdGuard keeps the PVCs of ' + variables.cluster + ', which has deletion protection.
      Reason: DeletionProtected. To leave them unprotected, first ' + variables.lift
      {{- end }}
  # While etcd has a leader, a member can be replaced. A PVC whose webhook is called and fails closed is left to that
  # webhook, which asks etcd. Any other PVC passes only if the last status shows that etcd can spare it. No
  # webhook knows a member that has never answered, so the status alone decides on its PVC.
  - expression: >-
      !variables.guard.status.volumes[?variables.target.metadata.uid].?claim.hasValue() ||
      variables.isNamespaceTerminating ||
      variables.hasBreakGlass ||
      !variables.isKeptFromCollector &&
      (variables.target.?status.?phase.orValue('') == 'Lost' ||
      (variables.hasAnswered ?
      variables.hasLeader && variables.isReviewed &&
      (variables.waitsForGuard && !variables.mayBeExcluded || variables.isSpare) :
      variables.record.?spare.orValue(false)))
    reason: Forbidden
    messageExpression: >-
      {{- if eq .Values.mode "audit" }}
      'etcd-guard (audit mode) would deny this request (DeletionProtected): this PVC has data of ' +
      variables.cluster + (variables.hasAnswered ? '' : ', and ' + variables.whyUnknown) + '.'
      {{- else }}
      'This PVC has data of ' + variables.cluster + ', which has deletion protection, and ' +
      (!variables.hasAnswered ? variables.whyUnknown + '. ' +
      (variables.isKeptFromCollector ? 'The garbage collector can delete such a PVC only after a scale-down. ' :
      'The PVC can be deleted once no Ready pod uses it, while most of etcd\'s pods are Ready, form one cluster, and use most of its PVCs.
      If its pod has just failed or been removed, retry for a minute. If most members are down, keep their PVCs, undo any
      scale-down, and follow docs/repair/lost-quorum.md instead. ') +
      'To let etcd-guard ask etcd, see docs/protect/auto-protect.md#with-and-without-credentials. ' :
      variables.isAskedByMetrics ? variables.whyUnknown +
      '. To let etcd-guard ask etcd, see docs/protect/auto-protect.md#with-and-without-credentials. ' :
      !has(variables.guard.status.leader) && variables.isRemoved ?
      'is stopped or has no leader. That data belongs to a removed member, and is the last copy only if the other
      members have lost theirs. If you added its pod to etcd again, it has to start empty. Delete the PVC with
      --wait=false, and then the pod. The PVC and the pod each need the override. ' :
      !has(variables.guard.status.leader) ? 'is stopped or has no leader. If etcd has lost its quorum, keep its PVCs,
      undo any scale-down, and follow docs/repair/lost-quorum.md instead. ' :
      variables.isKeptFromCollector ? 'its member is not known to be removed from etcd. ' :
      request.namespace == 'etcd-guard' ? 'etcd-guard is never asked about its own namespace. To have deletions checked,
      run etcd in another namespace. ' :
      !variables.isReviewed ? 'its namespace lacks the label by which etcd-guard is asked. ' :
      variables.isHealthyVoter ?
      'its member was healthy at etcd-guard\'s last check. If the member has just failed or been removed, retry for a
      minute. ' +
      (variables.mayBeExcluded ?
      'The webhooks may exclude this namespace, so etcd is not asked: see docs/protect/deletion-protection.md#namespaces-that-the-webhooks-exclude. ' :
      'If it has moved to another PVC, give this PVC the label etcd-guard.io/runs=etcd, so that etcd-guard checks the
      deletion. ') +
      'To replace a member, follow docs/repair/members.md. ' :
      variables.hasCorruptAlarm ? 'may hold the last good copy: etcd has a CORRUPT alarm. Find the damaged member, and
      remove it from etcd first: see docs/repair/alarms-and-credentials.md#corrupt. ' :
      !variables.hasRemainingQuorum ?
      'too few other members were healthy at etcd-guard\'s last check' +
      (size(variables.remainingVoters) == size(variables.healthyVoters) ? '. Retry once a quorum of them is healthy. ' :
      ', not counting those that may lose their data with their pod. Repair those first, as the EtcdGuard\'s condition
      DataKept says. ') :
      'may hold the last good copy: no healthy member\'s PVC is known to have its data. If the others came back empty,
      keep this PVC, and follow docs/repair/lost-quorum.md instead. ') +
      ('etcd-guard.io/break-glass' in variables.annotations ?
      'Its break-glass is not active: ' + variables.breakGlassProblem + '. ' : '') +
      'Reason: DeletionProtected. ' +
      (request.userInfo.username.contains('argocd') ?
      'To start etcd on it again, sync once without pruning: Argo CD applies nothing while a prune is refused. ' : '') +
      (variables.isGarbageCollector && has(variables.target.metadata.ownerReferences) ?
      'To keep the PVC, remove its owner reference: kubectl patch ' + variables.claim +
      ' --type=merge -p \'{"metadata":{"ownerReferences":null}}\' ; to' : 'To') +
      ' delete only this PVC, and lose its data: kubectl annotate ' + variables.claim +
      ' --overwrite etcd-guard.io/break-glass="REASON" etcd-guard.io/break-glass-until="$(TZ=UTC-0:15 date +%FT%TZ)"' +
      ' ; to delete all data, first ' + variables.lift
      {{- end }}
{{- end }}
