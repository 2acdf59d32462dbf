# Rendered by `npm run chart` from deploy/chart/templates/70-auto-protect.yaml.

# The permissions that auto-protect needs in addition to 20-rbac.yaml. RBAC can't restrict the writes any further, so
# the admission policies below do.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: etcd-guard-auto-protect
rules:
  # create, patch, delete: manage the EtcdGuards that auto-protect creates.
  - apiGroups: [etcd-guard.io]
    resources: [etcdguards]
    verbs: [create, patch, delete]
  # list, watch: find etcd clusters by their StatefulSets.
  - apiGroups: [apps]
    resources: [statefulsets]
    verbs: [list, watch]
  # list, watch: find etcd clusters by their headless Services, if an operator creates the pods directly.
  - apiGroups: ['']
    resources: [services]
    verbs: [list, watch]
  # get: read etcd's config files, scripts and variables, to find out how to connect to it.
  - apiGroups: ['']
    resources: [configmaps]
    verbs: [get]
  # patch: add the label etcd-guard.io/protect=auto.
  - apiGroups: ['']
    resources: [namespaces]
    verbs: [patch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: etcd-guard-auto-protect
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: etcd-guard-auto-protect
subjects:
  - kind: ServiceAccount
    name: etcd-guard
    namespace: etcd-guard
---
# These policies restrict etcd-guard's service account to its own namespace label and its own EtcdGuards. Without them,
# the permission to patch namespaces could be used to turn off Pod Security.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: auto-protect-namespaces.etcd-guard.io
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups: ['']
        apiVersions: [v1]
        operations: [UPDATE]
        resources: [namespaces]
  matchConditions:
    - name: by-etcd-guard
      expression: request.userInfo.username == 'system:serviceaccount:etcd-guard:etcd-guard'
  variables:
    - name: before
      expression: oldObject.metadata.?labels.orValue({})
    - name: after
      expression: object.metadata.?labels.orValue({})
  validations:
    - expression: >-
        variables.before.all(key, key in variables.after && variables.after[key] == variables.before[key]) &&
        variables.after.all(key, key in variables.before ||
        key == 'etcd-guard.io/protect' && variables.after[key] == 'auto') &&
        dyn(object.metadata).?annotations == dyn(oldObject.metadata).?annotations &&
        dyn(object.metadata).?ownerReferences == dyn(oldObject.metadata).?ownerReferences &&
        dyn(object.metadata).?finalizers == dyn(oldObject.metadata).?finalizers &&
        object.metadata.name != 'kube-system'
      reason: Forbidden
      message: etcd-guard may only add the label etcd-guard.io/protect=auto to a namespace, and not to kube-system.
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: auto-protect-guards.etcd-guard.io
spec:
  failurePolicy: Fail
  matchConstraints:
    # The status subresource is not restricted, because etcd-guard writes the status of every EtcdGuard.
    resourceRules:
      - apiGroups: [etcd-guard.io]
        apiVersions: ['*']
        operations: [CREATE, UPDATE, DELETE]
        resources: [etcdguards]
  matchConditions:
    - name: by-etcd-guard
      expression: request.userInfo.username == 'system:serviceaccount:etcd-guard:etcd-guard'
  variables:
    - name: subject
      expression: "request.operation == 'CREATE' ? object : oldObject"
    - name: before
      expression: "request.operation == 'CREATE' ? dyn({}) : oldObject.spec"
  validations:
    - expression: variables.subject.metadata.?labels[?'etcd-guard.io/made-by'].orValue('') == 'auto-protect'
      reason: Forbidden
      message: etcd-guard may only write EtcdGuards with the label etcd-guard.io/made-by=auto-protect.
    - expression: >-
        request.operation == 'DELETE' ||
        object.spec.?members.?addresses == variables.before.?members.?addresses &&
        object.spec.?inject == variables.before.?inject
      reason: Forbidden
      message: etcd-guard may write neither spec.members.addresses nor spec.inject.
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: auto-protect-namespaces.etcd-guard.io
spec:
  policyName: auto-protect-namespaces.etcd-guard.io
  validationActions: [Deny]
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: auto-protect-guards.etcd-guard.io
spec:
  policyName: auto-protect-guards.etcd-guard.io
  validationActions: [Deny]
