{{- /* Helm stores the release in its namespace, so the chart can't own that namespace. */}}
{{- if ne .Release.Namespace "etcd-guard" }}
{{- $level := or .Values.controlPlane.enabled .Values.hostNetwork.enabled | ternary "privileged" "restricted" }}
apiVersion: v1
kind: Namespace
metadata:
  name: etcd-guard
  labels:
    # etcd-guard needs no privileges, unless it mounts a node's files or uses the host network.
    {{- $security := dict "pod-security.kubernetes.io/enforce" $level "pod-security.kubernetes.io/warn" $level }}
    {{- include "etcd-guard.labelsWith" (list . $security) | nindent 4 }}
  {{- include "etcd-guard.annotations" (list .) | nindent 2 }}
{{- end }}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: etcd-guard
  namespace: etcd-guard
  labels:
    {{- include "etcd-guard.labels" . | nindent 4 }}
  {{- include "etcd-guard.annotations" (list . .Values.serviceAccountAnnotations) | nindent 2 }}
---
# The Secrets that EtcdGuards name are not included. Grant access to those by name, in the namespace of each EtcdGuard,
# as the component `secrets` does.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: etcd-guard
  {{- include "etcd-guard.metadata" . | nindent 2 }}
rules:
  # list: find the EtcdGuards that select a pod, during a review.
  # get: check that a reservation still exists, before allowing a repeated request or releasing the reservation.
  # watch: keep the status and metrics of EtcdGuards up to date.
  - apiGroups: [etcd-guard.io]
    resources: [etcdguards]
    verbs: [get, list, watch]
  # update: write reservations (status.disruptedPods, by compare-and-swap) and the state of the etcd cluster. This role
  # does not allow writing the spec, which decides what is protected.
  - apiGroups: [etcd-guard.io]
    resources: [etcdguards/status]
    verbs: [update]
  # ExclusiveLocks can remain after their component is removed. etcd-guard then reports in their status that they are
  # not enforced.
  - apiGroups: [etcd-guard.io]
    resources: [exclusivelocks]
    verbs: [get, list, watch]
  - apiGroups: [etcd-guard.io]
    resources: [exclusivelocks/status]
    verbs: [update]
  # list: find the pods that an EtcdGuard selects, their addresses, and which of them are terminating or gone.
  # get: read the pod of an eviction, because the request contains only the pod's name.
  # watch: update the status of an EtcdGuard as soon as its pods change, and count the pods in all namespaces that are
  # labelled as etcd but have no EtcdGuard.
  - apiGroups: ['']
    resources: [pods]
    verbs: [get, list, watch]
  # get: check whether a member's node is Ready or out of service, to tell a dead member from an unreachable one, and
  # avoid transferring leadership to a node that is being drained. Without this permission, etcd-guard denies more
  # deletions, and may pick a leader that is drained next. Nodes have no namespace, so the rule can't be narrower.
  # list: report that one node runs a quorum although the cluster has other nodes.
  - apiGroups: ['']
    resources: [nodes]
    verbs: [get, list]
  # get: read the number of replicas, to notice missing voters and to find the pods that a scale-down deletes. Without
  # this permission, evicting and removing members one by one can shrink the cluster, and `kubectl scale` is checked
  # only pod by pod. etcd-guard also reads which pods a rollout has yet to replace, to choose the next leader and to
  # report a blocked rollout.
  - apiGroups: [apps]
    resources: [statefulsets]
    verbs: [get]
  # get: report a missing headless Service, which gives the members their DNS names. `etcd-guard init` also reads the
  # Service's selector, to select an operator's pods.
  - apiGroups: ['']
    resources: [services]
    verbs: [get]
  # get, list: check whether a member's PVC is being deleted, because deleting the pod then destroys its data.
  - apiGroups: ['']
    resources: [persistentvolumeclaims]
    verbs: [get, list]
  # get: check whether a namespace is being deleted. Kubernetes 1.33 and newer deletes a namespace's pods before its
  # EtcdGuards, so without this permission the namespace would stay Terminating.
  # list, watch: report EtcdGuards that protect nothing because their namespace lacks the label.
  - apiGroups: ['']
    resources: [namespaces]
    verbs: [get, list, watch]
  # create: check whether a caller is etcd's own operator, which gets a warning instead of a denial under `shutdown:
  # Allow`. The request stores nothing. Without this permission, an operator can't pause or delete its cluster.
  - apiGroups: [authorization.k8s.io]
    resources: [subjectaccessreviews]
    verbs: [create]
  # create: record an Event on the pod and its EtcdGuard for each denial, leadership transfer and use of break-glass.
  # patch: update the count and message of a repeated Event. Decisions don't depend on either permission.
  # list: let `etcd-guard status`, when run in etcd-guard's pod, show the etcd clusters that auto-protect has skipped.
  - apiGroups: ['']
    resources: [events]
    verbs: [create, patch, list]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: etcd-guard
  {{- include "etcd-guard.metadata" . | nindent 2 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: etcd-guard
subjects:
  - kind: ServiceAccount
    name: etcd-guard
    namespace: etcd-guard
{{- if eq .Values.certificate.source "self" }}
---
# For the serving certificate that etcd-guard issues itself. All replicas share it through one Secret. Not needed with
# --tls-cert.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: etcd-guard-certificate
  namespace: etcd-guard
  {{- include "etcd-guard.metadata" . | nindent 2 }}
rules:
  # get: reload the certificate regularly, so that all replicas serve the same one.
  # update: renew the certificate, by compare-and-swap.
  - apiGroups: ['']
    resources: [secrets]
    resourceNames: [etcd-guard-tls]
    verbs: [get, update]
  # create: store the first certificate. RBAC can't restrict create by name, but this verb can neither read nor
  # overwrite a Secret.
  - apiGroups: ['']
    resources: [secrets]
    verbs: [create]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: etcd-guard-certificate
  namespace: etcd-guard
  {{- include "etcd-guard.metadata" . | nindent 2 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: etcd-guard-certificate
subjects:
  - kind: ServiceAccount
    name: etcd-guard
    namespace: etcd-guard
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: etcd-guard-certificate
  {{- include "etcd-guard.metadata" . | nindent 2 }}
rules:
  # get: check that the caBundle matches etcd-guard's certificate, and read the webhooks for the status of EtcdGuards.
  # list, watch: notice at once if the caBundle is cleared.
  # patch: write the caBundle. The policy ca-bundle.etcd-guard.io denies any other change.
  - apiGroups: [admissionregistration.k8s.io]
    resources: [validatingwebhookconfigurations]
    resourceNames: [etcd-guard]
    verbs: [get, list, watch, patch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: etcd-guard-certificate
  {{- include "etcd-guard.metadata" . | nindent 2 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: etcd-guard-certificate
subjects:
  - kind: ServiceAccount
    name: etcd-guard
    namespace: etcd-guard
{{- end }}
---
# For the Lease that elects the replica that writes the status.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: etcd-guard-lease
  namespace: etcd-guard
  {{- include "etcd-guard.metadata" . | nindent 2 }}
rules:
  # get, update: read the Lease's holder, and renew or release the Lease.
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    resourceNames: [etcd-guard-status]
    verbs: [get, update]
  # create: let the first replica create the Lease. RBAC can't restrict create by name.
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    verbs: [create]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: etcd-guard-lease
  namespace: etcd-guard
  {{- include "etcd-guard.metadata" . | nindent 2 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: etcd-guard-lease
subjects:
  - kind: ServiceAccount
    name: etcd-guard
    namespace: etcd-guard
---
# RBAC can't restrict a patch to one field. Without this policy, etcd-guard's service account could change its webhooks so
# that they receive or deny any other request. Locks and injection grant that permission too, with any certificate.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: ca-bundle.etcd-guard.io
  {{- include "etcd-guard.metadata" . | nindent 2 }}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups: [admissionregistration.k8s.io]
        apiVersions: ['*']
        operations: [UPDATE]
        resources: [validatingwebhookconfigurations, mutatingwebhookconfigurations]
  matchConditions:
    - name: by-etcd-guard
      expression: request.userInfo.username == 'system:serviceaccount:etcd-guard:etcd-guard'
  variables:
    - name: before
      expression: dyn(oldObject).?webhooks.orValue([])
    - name: after
      expression: dyn(object).?webhooks.orValue([])
    # The API server itself changes the two fields that are left out.
    - name: keepsMetadata
      expression: >-
        [dyn(oldObject.metadata), dyn(object.metadata)].all(fields, fields.all(key, key in ['generation', 'managedFields'] ||
        dyn(oldObject.metadata)[?key] == dyn(object.metadata)[?key]))
  validations:
    # Each key is compared, so that the policy also covers the fields of later Kubernetes versions.
    - expression: >-
        variables.keepsMetadata &&
        variables.after.map(webhook, webhook.name) == variables.before.map(webhook, webhook.name) &&
        variables.after.all(now, variables.before.all(was, was.name != now.name || [was, now].all(webhook,
        webhook.all(key, key == 'clientConfig' || was[?key] == now[?key]) &&
        webhook.clientConfig.all(key, key == 'caBundle' || was.clientConfig[?key] == now.clientConfig[?key]))))
      reason: Forbidden
      message: etcd-guard may only change the caBundle of its webhooks.
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: ca-bundle.etcd-guard.io
  {{- include "etcd-guard.metadata" . | nindent 2 }}
spec:
  policyName: ca-bundle.etcd-guard.io
  validationActions: [Deny]
