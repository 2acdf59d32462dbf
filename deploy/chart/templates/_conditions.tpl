{{- /*
The CEL expressions of the webhooks in 60-webhook.yaml. Check each optional field with has(): with failurePolicy Fail,
an error in a condition denies the request, even while etcd-guard is up.
*/}}

{{- /* A match condition. Takes a list of its name and the name of its expression's template. */}}
{{- define "etcd-guard.condition" -}}
- name: {{ first . }}
  expression: >-
    {{- include (last .) dict | nindent 4 }}
{{- end }}

{{- /* The same, for the requests that the expression does not match. */}}
{{- define "etcd-guard.negatedCondition" -}}
- name: {{ first . }}
  expression: >-
    {{- include (last .) dict | printf "!(%s)" | nindent 4 }}
{{- end }}

{{- /* etcd-guard always allows the final DELETE of a terminating pod, so pods can finish while it is down. */}}
{{- define "etcd-guard.cel.notTerminating" -}}
request.operation != 'DELETE' || !has(oldObject.metadata.deletionTimestamp)
{{- end }}

{{- /*
The change can delete several pods at once. A Scale object omits replicas if it is 0, and has neither ordinals nor
updateStrategy.
*/}}
{{- define "etcd-guard.cel.takesPods" -}}
request.operation == 'DELETE' ||
(has(object.spec.replicas) ? object.spec.replicas : 0) <
(has(oldObject.spec.replicas) ? oldObject.spec.replicas : 0) ||
(has(object.spec.ordinals) ? object.spec.ordinals.start : 0) !=
(has(oldObject.spec.ordinals) ? oldObject.spec.ordinals.start : 0) ||
(has(object.spec.updateStrategy) && has(object.spec.updateStrategy.type) &&
object.spec.updateStrategy.type == 'Recreate')
{{- end }}

{{- /*
The pod or pod template has a sign of etcd. Takes the path to it. src/pods/signs.ts and checks.yaml make the same test.
A regular expression would exceed the API server's cost limit on a long script.
*/}}
{{- define "etcd-guard.cel.hasSignOfEtcd" -}}
(has({{ . }}.metadata.labels) && {{ . }}.metadata.labels.exists(key, {{ . }}.metadata.labels[key].contains('etcd'))) ||
({{ . }}.spec.containers + (has({{ . }}.spec.initContainers) ? {{ . }}.spec.initContainers.filter(one,
has(one.restartPolicy) && one.restartPolicy == 'Always') : [])).exists(one,
one.name.contains('etcd') || (has(one.image) && one.image.contains('etcd')) ||
((has(one.command) ? one.command : []) + (has(one.args) ? one.args : [])).exists(word, word.endsWith('etcd') ||
['etcd ', 'etcd\n', 'ETCD_', 'client-url', 'peer-urls'].exists(part, word.contains(part))) ||
(has(one.env) && one.env.exists(variable, variable.name.startsWith('ETCD_'))) ||
(has(one.ports) && one.ports.exists(port, port.containerPort in [2379, 2380])))
{{- end }}

{{- /*
Every eviction matches, because an Eviction object does not contain the pod. So does every restart: whoever has turned
those checks on also relies on them for members without a sign of etcd.
*/}}
{{- define "etcd-guard.cel.podLooksLikeEtcd" -}}
request.operation != 'DELETE' ||
{{ include "etcd-guard.cel.hasSignOfEtcd" "oldObject" }}
{{- end }}

{{- /* Every Scale object matches, because it has no pod template. */}}
{{- define "etcd-guard.cel.templateLooksLikeEtcd" -}}
!has(oldObject.spec.template) ||
{{ include "etcd-guard.cel.hasSignOfEtcd" "oldObject.spec.template" }}
{{- end }}

{{- /* The pods of backup and defragmentation Jobs often have etcd's labels, but are not members. */}}
{{- define "etcd-guard.cel.ofNoJob" -}}
request.operation == 'CREATE' || !has(oldObject.metadata.ownerReferences) ||
!oldObject.metadata.ownerReferences.exists(owner, owner.kind == 'Job' && has(owner.controller) && owner.controller)
{{- end }}

{{- /*
The node controller or the scheduler deletes a pod that has a PVC. The node controller gives up after a denial. The
scheduler picks the same victim again, even to make room for etcd-guard. The PVC is required because one taint can evict
both etcd-guard and all members of a cluster on emptyDirs. The pod condition DisruptionTarget is not used, because it
stays on a pod after a denial, and would let anybody delete that pod.

If controllers don't use separate service accounts, all of them are system:kube-controller-manager. That caller counts
only for a pod that is not Ready, because it also deletes pods for rollouts. On Gardener, the scheduler has a service account.
*/}}
{{- define "etcd-guard.cel.isMoved" -}}
has(request.userInfo.username) && (request.userInfo.username in
['system:serviceaccount:kube-system:node-controller', 'system:kube-scheduler',
'system:serviceaccount:kube-system:kube-scheduler'] ||
request.userInfo.username == 'system:kube-controller-manager' &&
!(has(oldObject.status) && has(oldObject.status.conditions) && oldObject.status.conditions.exists(one,
has(one.type) && one.type == 'Ready' && has(one.status) && one.status == 'True'))) &&
has(oldObject.spec.volumes) && oldObject.spec.volumes.exists(one, has(one.persistentVolumeClaim))
{{- end }}

{{- /*
Break-glass has to work during an outage, because etcd-guard may need this etcd cluster in order to start, for example if
the network plugin uses it.
*/}}
{{- define "etcd-guard.cel.hasBreakGlass" -}}
has(oldObject.metadata.annotations) && 'etcd-guard.io/break-glass' in oldObject.metadata.annotations
{{- end }}

{{- /*
No container of the pod runs, and its deletion loses no data: the pod has ended, has no node, or has a PVC and no volume
that is deleted with the pod. A control plane's stand-in pod has no PVC, and its container says nothing about its member.
*/}}
{{- define "etcd-guard.cel.isStoppedWithNothingToLose" -}}
!(has(oldObject.status) &&
((has(oldObject.status.containerStatuses) ? oldObject.status.containerStatuses : []) +
(has(oldObject.status.initContainerStatuses) ? oldObject.status.initContainerStatuses : [])).exists(one,
has(one.state) && has(one.state.running))) &&
(has(oldObject.status) && has(oldObject.status.phase) && oldObject.status.phase in ['Failed', 'Succeeded'] ||
!has(oldObject.spec.nodeName) ||
has(oldObject.spec.volumes) && oldObject.spec.volumes.exists(one, has(one.persistentVolumeClaim)) &&
!oldObject.spec.volumes.exists(one, has(one.emptyDir) || has(one.ephemeral)))
{{- end }}

{{- /*
An eviction shows nothing but the pod's name. It fails closed unless the name lacks "etcd", and is that of a Deployment's
or a CronJob's pod: the template's hash or the scheduled minute, and then five random characters. Kubernetes cuts a longer
name to 58 characters before it adds those five. src/kubernetes/guards/fails-closed.ts makes the same test.
*/}}
{{- define "etcd-guard.cel.evictionWaitsForGuard" -}}
!has(request.name) || request.name.contains('etcd') ||
!request.name.matches('(-([4-9bcdf]{6,10}|[0-9]{8})-|^.{58})[bcdfghj-np-tv-xz24-9]{5}$')
{{- end }}

{{- /*
The request about a pod fails closed with FailForEtcd. A deletion or a restart does, with these exceptions:
- The pod has break-glass. Its label protect=disabled is no override, because its owner may have written an EtcdGuard.
- The caller is the namespace controller or the pod garbage collector, which only clean up.
- Kubernetes is moving the pod, or the pod is stopped and has nothing to lose.
*/}}
{{- define "etcd-guard.cel.podWaitsForGuard" -}}
request.operation == 'CREATE' ? ({{ include "etcd-guard.cel.evictionWaitsForGuard" . }}) :
!({{ include "etcd-guard.cel.hasBreakGlass" . }}) &&
!(has(request.userInfo.username) && request.userInfo.username in
['system:serviceaccount:kube-system:namespace-controller', 'system:serviceaccount:kube-system:pod-garbage-collector']) &&
!({{ include "etcd-guard.cel.isMoved" . }}) &&
!({{ include "etcd-guard.cel.isStoppedWithNothingToLose" . }})
{{- end }}

{{- /*
The deletion of a PVC fails closed with FailForEtcd. The policy in _deletion-protection.tpl keeps the protected PVCs that
this does not match, so that none depends on a webhook that fails open. src/kubernetes/guards/fails-closed.ts makes the
same test. request.name is empty when a collection is deleted.
*/}}
{{- define "etcd-guard.cel.claimWaitsForGuard" -}}
(oldObject.metadata.name.contains('etcd') ||
has(oldObject.metadata.labels) && oldObject.metadata.labels.exists(key, oldObject.metadata.labels[key].contains('etcd'))) &&
!({{ include "etcd-guard.cel.hasBreakGlass" . }}) &&
!(has(oldObject.metadata.labels) && 'etcd-guard.io/protect' in oldObject.metadata.labels &&
oldObject.metadata.labels['etcd-guard.io/protect'] == 'disabled') &&
!(has(request.userInfo.username) && request.userInfo.username == 'system:serviceaccount:kube-system:namespace-controller')
{{- end }}

{{- /* For the value hibernation.enabled. The component `hibernation` has a copy, which a test compares. */}}
{{- define "etcd-guard.cel.notEndedAndCollected" -}}
request.operation != 'DELETE' ||
request.userInfo.username != 'system:serviceaccount:kube-system:pod-garbage-collector' ||
!has(oldObject.status.phase) || !(oldObject.status.phase in ['Failed', 'Succeeded'])
{{- end }}

{{- /* For the value restarts.enabled. The component `restarts` has a copy, which a test compares. */}}
{{- define "etcd-guard.cel.mayEndOrRestart" -}}
request.operation != 'UPDATE' ||
(has(request.subResource) && request.subResource == 'resize') ||
(has(object.spec.activeDeadlineSeconds) ? object.spec.activeDeadlineSeconds : -1) !=
(has(oldObject.spec.activeDeadlineSeconds) ? oldObject.spec.activeDeadlineSeconds : -1) ||
object.spec.containers.map(c, c.image) != oldObject.spec.containers.map(c, c.image) ||
(has(object.spec.initContainers) && has(oldObject.spec.initContainers) &&
object.spec.initContainers.map(c, c.image) != oldObject.spec.initContainers.map(c, c.image))
{{- end }}
