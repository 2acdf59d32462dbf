# The API server evaluates this itself, before it calls any webhook; so what is refused here never
# reaches etcd-guard, and whom etcd-guard would hand leadership over for is let through to it.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: leader-floor.etcd-guard.io
spec:
  failurePolicy: Fail
  matchConstraints:
    namespaceSelector:
      matchLabels:
        etcd-guard.io/protect: enabled
    # Of a DELETE the pod is looked at. Of an eviction only the Eviction is there, which has no labels.
    objectSelector:
      matchLabels:
        etcd-guard.io/role: leader
    resourceRules:
      - apiGroups: ['']
        apiVersions: [v1]
        operations: [DELETE]
        resources: [pods]
        scope: Namespaced
  matchConditions:
    # The kubelet's last DELETE must pass, or the pod hangs in Terminating.
    - name: not-terminating
      expression: '!has(oldObject.metadata.deletionTimestamp)'
    # A stale label must not keep what has ended, and a mirror pod is the kubelet's.
    - name: running
      expression: >-
        !(has(oldObject.status) && has(oldObject.status.phase) &&
        oldObject.status.phase in ['Succeeded', 'Failed'])
    - name: not-a-mirror
      expression: >-
        !(has(oldObject.metadata.annotations) &&
        'kubernetes.io/config.mirror' in oldObject.metadata.annotations)
    # For these the webhook moves leadership first; refused here, it would never be asked.
    # Take this out where no EtcdGuard names Controllers in spec.policy.handOff.
    - name: not-handed-over
      expression: >-
        !(request.userInfo.username in [
        'system:serviceaccount:kube-system:statefulset-controller',
        'system:serviceaccount:kube-system:replicaset-controller',
        'system:serviceaccount:kube-system:replication-controller',
        'system:serviceaccount:kube-system:daemon-set-controller',
        'system:serviceaccount:kube-system:job-controller',
        'system:serviceaccount:kube-system:node-controller',
        'system:serviceaccount:kube-system:device-taint-eviction-controller',
        'system:kube-scheduler',
        'system:kube-controller-manager'])
    # The same for operators and autoscalers. Take this out where no EtcdGuard names
    # group:system:serviceaccounts in spec.policy.handOff, as those of auto-protect and init do.
    - name: not-a-service-account
      expression: >-
        !request.userInfo.username.startsWith('system:serviceaccount:') || request.userInfo.username in [
        'system:serviceaccount:kube-system:generic-garbage-collector',
        'system:serviceaccount:kube-system:namespace-controller',
        'system:serviceaccount:kube-system:pod-garbage-collector']
  variables:
    - name: annotations
      expression: >-
        has(oldObject.metadata.annotations) ? oldObject.metadata.annotations : {}
    - name: reason
      expression: >-
        'etcd-guard.io/break-glass' in variables.annotations ?
        variables.annotations['etcd-guard.io/break-glass'] : ''
    - name: until
      expression: >-
        'etcd-guard.io/break-glass-until' in variables.annotations ?
        variables.annotations['etcd-guard.io/break-glass-until'] : ''
  validations:
    # In a namespace that is being deleted nothing is kept: from 1.33 on its pods go before its EtcdGuard
    # does. No match condition, since these are evaluated without the namespace, and an error refuses.
    # CEL has no clock here: an end that can be read counts as one to come. The webhook knows better
    # while it answers.
    - expression: >-
        has(namespaceObject.metadata.deletionTimestamp) ||
        variables.reason.matches('\\S') &&
        (!('etcd-guard.io/break-glass-until' in variables.annotations) ||
        variables.until.matches('^[0-9]{4}-[0-9]{2}-[0-9]{2}[Tt][0-9]{2}:[0-9]{2}:[0-9]{2}([.][0-9]+)?([Zz]|[+-][0-9]{2}:[0-9]{2})$'))
      reason: Forbidden
      messageExpression: >-
        oldObject.metadata.name + ' is labelled etcd-guard.io/role: leader. Next: move leadership first and
        wait until the label has followed, or delete a follower. Override (writes may stall), then delete it again:
        kubectl annotate pod ' + oldObject.metadata.name + ' -n ' + oldObject.metadata.namespace +
        ' etcd-guard.io/break-glass="REASON"'
      message: >-
        The pod is labelled etcd-guard.io/role: leader. Next: move leadership first and wait until the label
        has followed, or delete a follower.
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: leader-floor.etcd-guard.io
spec:
  policyName: leader-floor.etcd-guard.io
  validationActions: [Deny]
