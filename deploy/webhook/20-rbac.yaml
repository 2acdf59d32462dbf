# What etcd-guard may do, and nothing beyond. It needs no Secrets but those that EtcdGuards name:
# grant these by name, in the namespace of each EtcdGuard, as components/secrets does.
apiVersion: v1
kind: Namespace
metadata:
  name: etcd-guard
  labels:
    # Servers from 1.21 on set this one themselves; the webhook leaves this namespace out by it.
    kubernetes.io/metadata.name: etcd-guard
    # No pod here may do more than etcd-guard itself needs, which is next to nothing.
    pod-security.kubernetes.io/enforce: restricted
    pod-security.kubernetes.io/warn: restricted
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: etcd-guard
  namespace: etcd-guard
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: etcd-guard
rules:
  # list: at each review, which EtcdGuards of the pod's namespace select the pod.
  # get: whether a reservation still stands, before a repeated request is allowed under it or the
  # reservation is taken back.
  # watch: which EtcdGuards there are, for their metrics and their status; no decision rests on it.
  - apiGroups: [etcd-guard.io]
    resources: [etcdguards]
    verbs: [get, list, watch]
  # update: reservations, written to status.disruptedPods by compare-and-swap, and what the cluster
  # looks like. The spec stays out of reach: etcd-guard can't change what it protects.
  - apiGroups: [etcd-guard.io]
    resources: [etcdguards/status]
    verbs: [update]
  # ExclusiveLocks can be there without their component, whose definition outlives it: their status then
  # says that they hold nothing.
  - apiGroups: [etcd-guard.io]
    resources: [exclusivelocks]
    verbs: [get, list, watch]
  - apiGroups: [etcd-guard.io]
    resources: [exclusivelocks/status]
    verbs: [update]
  # list: the pods that an EtcdGuard selects: their addresses, and which of them are terminating or gone.
  # get: the pod of an eviction, which the review names but does not bring along.
  # watch: in namespaces that have EtcdGuards, so that their status follows at once; and those that are
  # labelled as etcd, in all namespaces, to count the ones that have no EtcdGuard.
  - apiGroups: ['']
    resources: [pods]
    verbs: [get, list, watch]
  # get: whether the Node of a dead member is Ready or out of service, so that it can be told from one
  # that can't be reached; and whether the Node of a hand-off's candidate is being drained. Nodes have
  # no namespace, so no narrower grant exists. Without it etcd-guard refuses more than it need, and
  # a drain may move leadership to a member that is drained next.
  # list: whether there is another node, where one node runs a quorum. Without it that is not reported.
  - apiGroups: ['']
    resources: [nodes]
    verbs: [get, list]
  # get: how many replicas there are to be, where etcd has fewer voters than it had, and whose pods a
  # scale-down takes. Without it members that are evicted and removed one by one can wear a cluster down,
  # and `kubectl scale` is judged at each pod only. Also which pods a rollout has yet to replace, so that
  # leadership goes to another, and a rollout that is held up is reported.
  - apiGroups: [apps]
    resources: [statefulsets]
    verbs: [get]
  # get: whether the Service that gives the members their DNS names exists. Without it the loss of that
  # Service is not reported. Also the selector that `init` prints for an operator's pods.
  - apiGroups: ['']
    resources: [services]
    verbs: [get]
  # get, list: whether the PVCs that members keep their data on are being deleted, since that data then
  # goes with their pods. Without it volumes are taken to outlive their pods.
  - apiGroups: ['']
    resources: [persistentvolumeclaims]
    verbs: [get, list]
  # get: whether the namespace is being deleted. From Kubernetes 1.33 on its pods go before its
  # EtcdGuards do, and it would be stuck without this.
  # list, watch: which namespaces have the label that lets them be protected, so that an EtcdGuard
  # in another one says that nobody is asked there. Without it that is not noticed.
  - apiGroups: ['']
    resources: [namespaces]
    verbs: [get, list, watch]
  # create: whether a caller that would be refused is etcd's own operator, which `shutdown: Allow` only
  # warns. This stores nothing. Without it an operator can't pause or delete its etcd.
  - apiGroups: [authorization.k8s.io]
    resources: [subjectaccessreviews]
    verbs: [create]
  # create: an Event on a pod and on its EtcdGuard for each refusal, hand-off and break-glass.
  # patch: the count and the last words of an Event that is there, when the same happens again.
  # Without it answers are the same, and only the log tells of them afterwards.
  # list: for `etcd-guard status` in this pod, which shows the etcd clusters that auto-protect has skipped.
  - apiGroups: ['']
    resources: [events]
    verbs: [create, patch, list]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: etcd-guard
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: etcd-guard
subjects:
  - kind: ServiceAccount
    name: etcd-guard
    namespace: etcd-guard
---
# For the certificate that etcd-guard makes itself; not needed with --tls-cert. It is kept in one
# Secret of its own namespace, which all replicas share.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: etcd-guard-certificate
  namespace: etcd-guard
rules:
  # get: the certificate that is served, read again and again so that all replicas serve the same.
  # update: its renewal, by compare-and-swap. By name, as are all Secrets.
  - apiGroups: ['']
    resources: [secrets]
    resourceNames: [etcd-guard-tls]
    verbs: [get, update]
  # create: the first certificate. A create carries no name that could be held against a list; it
  # shows nothing and overwrites nothing.
  - apiGroups: ['']
    resources: [secrets]
    verbs: [create]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: etcd-guard-certificate
  namespace: etcd-guard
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
rules:
  # get: whether its caBundle is still the one that etcd-guard's certificate needs; and in which
  # namespaces it has the API server ask, for the status of EtcdGuards. Without it the label is
  # taken to be the one that is shipped.
  # list, watch: of that one alone, to write the caBundle at once where it was emptied.
  # patch: to write it. No other webhook configuration, and neither create nor delete.
  - apiGroups: [admissionregistration.k8s.io]
    resources: [validatingwebhookconfigurations]
    resourceNames: [etcd-guard]
    verbs: [get, list, watch, patch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: etcd-guard-certificate
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: etcd-guard-certificate
subjects:
  - kind: ServiceAccount
    name: etcd-guard
    namespace: etcd-guard
---
# For the Lease that says which replica keeps the status, in etcd-guard's own namespace.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: etcd-guard-lease
  namespace: etcd-guard
rules:
  # get, update: who holds it, and to renew or return it.
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    resourceNames: [etcd-guard-status]
    verbs: [get, update]
  # create: by the first replica. A create carries no name that could be held against a list.
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    verbs: [create]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: etcd-guard-lease
  namespace: etcd-guard
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: etcd-guard-lease
subjects:
  - kind: ServiceAccount
    name: etcd-guard
    namespace: etcd-guard
