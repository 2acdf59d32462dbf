# Rendered by `npm run chart` from deploy/chart/templates/components/role-floor/policy.yaml.

# The API server evaluates this policy before it calls any webhook, so a request that the policy denies never reaches
# etcd-guard. The policy therefore skips the callers for which etcd-guard transfers leadership.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: leader-floor.etcd-guard.io
spec:
  failurePolicy: Fail
  matchConstraints:
    namespaceSelector:
      matchExpressions:
        - key: etcd-guard.io/protect
          operator: In
          values: [enabled, auto]
        - key: kubernetes.io/metadata.name
          operator: NotIn
          values: [etcd-guard]
    # Evictions are not covered, because the selector would be matched against the Eviction, which has no labels.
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
    # The kubelet's final DELETE must succeed, or the pod stays Terminating.
    - name: not-terminating
      expression: '!has(oldObject.metadata.deletionTimestamp)'
    # A stale label must not block the deletion of a pod that has ended. Mirror pods are managed by the kubelet.
    - name: running
      expression: >-
        !(has(oldObject.status) && has(oldObject.status.phase) &&
        oldObject.status.phase in ['Succeeded', 'Failed'])
    - name: not-a-mirror
      expression: >-
        !(has(oldObject.metadata.annotations) &&
        'kubernetes.io/config.mirror' in oldObject.metadata.annotations)
    # The webhook transfers leadership for these callers, so their requests must reach it. You can remove this condition
    # if no EtcdGuard lists Controllers in spec.policy.handOff.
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
        'system:serviceaccount:kube-system:kube-scheduler',
        'system:kube-controller-manager'])
    # The same for operators and autoscalers. You can remove this condition if no EtcdGuard lists
    # group:system:serviceaccounts in spec.policy.handOff. The EtcdGuards from auto-protect and `etcd-guard init` list
    # it.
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
    # Pods can be deleted in a Terminating namespace, because Kubernetes 1.33 and newer deletes them before the
    # EtcdGuard. This can't be a match condition: those have no namespaceObject, and the error would deny the request.
    # CEL has no clock, so any well-formed expiry time of break-glass is accepted. While etcd-guard is up, the webhook
    # checks that time.
    - expression: >-
        has(namespaceObject.metadata.deletionTimestamp) ||
        variables.reason.matches('\\S') &&
        (!('etcd-guard.io/break-glass-until' in variables.annotations) ||
        variables.until.matches('^[0-9]{4}-[0-9]{2}-[0-9]{2}[Tt][0-9]{2}:[0-9]{2}:[0-9]{2}([.][0-9]+)?([Zz]|[+-][0-9]{2}:[0-9]{2})$'))
      reason: Forbidden
      # The API server accepts no line break in a message, so the reason comes before the command.
      messageExpression: >-
        oldObject.metadata.name + ' is labelled etcd-guard.io/role: leader. Reason: LeaderProtected.
        Next: move leadership first and wait until the label has followed, or delete a follower.
        Override (writes may stall), then delete it again:
        kubectl annotate pod ' + oldObject.metadata.name + ' -n ' + oldObject.metadata.namespace +
        ' --overwrite etcd-guard.io/break-glass="REASON" etcd-guard.io/break-glass-until="$(TZ=UTC-0:15 date +%FT%TZ)"'
      message: >-
        The pod is labelled etcd-guard.io/role: leader. Reason: LeaderProtected. Next: move leadership first and
        wait until the label has followed, or delete a follower.
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: leader-floor.etcd-guard.io
spec:
  policyName: leader-floor.etcd-guard.io
  validationActions: [Deny]
