# All that ExclusiveLocks need.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: etcd-guard-locks
rules:
  # list: the locks of a namespace, at each change there; without it every such change is refused.
  # get, watch: to keep their status.
  - apiGroups: [etcd-guard.io]
    resources: [exclusivelocks]
    verbs: [get, list, watch]
  - apiGroups: [etcd-guard.io]
    resources: [exclusivelocks/status]
    verbs: [update]
  # list: how many objects a lock holds, for MATCHED in `kubectl get exclusivelocks`; names and labels
  # are asked for and nothing else. Only Secrets are left out: RBAC has no permission for their labels
  # alone, and whoever may list them may read them all. They are locked all the same, since a review
  # brings its object along, and the lock's condition Counted says that they are not counted.
  # Verdicts do not need it.
  - apiGroups: ['']
    resources: [configmaps, persistentvolumeclaims, services]
    verbs: [list]
  # get: the labels of what is scaled; such a review brings only the number of replicas along.
  - apiGroups: [apps]
    resources: [deployments, statefulsets]
    verbs: [get, list]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: etcd-guard-locks
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: etcd-guard-locks
subjects:
  - kind: ServiceAccount
    name: etcd-guard
    namespace: etcd-guard
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: etcd-guard-locks-webhook
rules:
  # get: whether its caBundle is the one that etcd-guard's certificate needs, and what it has the API
  # server ask, for the status of locks. list, watch, patch: to write the caBundle at once.
  - apiGroups: [admissionregistration.k8s.io]
    resources: [validatingwebhookconfigurations]
    resourceNames: [etcd-guard-locks]
    verbs: [get, list, watch, patch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: etcd-guard-locks-webhook
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: etcd-guard-locks-webhook
subjects:
  - kind: ServiceAccount
    name: etcd-guard
    namespace: etcd-guard
