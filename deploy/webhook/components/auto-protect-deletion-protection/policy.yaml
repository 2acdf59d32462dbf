# For up to 30 seconds after it starts, an API server may not know the kind EtcdGuard, and then skips the policy
# deletion-protection.etcd-guard.io (kubernetes/kubernetes#124237). This copy needs the same kind, but fails closed. It
# also denies deletions if the CRD is missing. That error mentions etcd-guard only through this policy's name.
#
# kustomization.yaml copies the rules from the other policy. A rule that is always true would not be enough: each policy
# waits one second for the first list of EtcdGuards, which can arrive too late for the other policy but in time for this
# one.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: deletion-protection-or-missing-crd.etcd-guard.io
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
      - apiGroups: ['']
        apiVersions: [v1]
        operations: [DELETE]
        resources: [namespaces, persistentvolumeclaims]
      - apiGroups: [etcd-guard.io]
        apiVersions: [v1alpha1]
        operations: [DELETE]
        resources: [etcdguards]
  matchConditions: []
  variables: []
  validations: []
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: deletion-protection-or-missing-crd.etcd-guard.io
spec:
  policyName: deletion-protection-or-missing-crd.etcd-guard.io
  paramRef:
    selector: {}
    parameterNotFoundAction: Allow
  validationActions: [Deny]
