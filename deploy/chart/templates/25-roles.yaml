# Extends the built-in roles view, edit and admin, so that anyone who can view a namespace can read its EtcdGuards and
# ExclusiveLocks.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: etcd-guard-view
  labels:
    {{- $roles := dict }}
    {{- range list "view" "edit" "admin" }}{{ $_ := set $roles (print "rbac.authorization.k8s.io/aggregate-to-" .) "true" }}{{ end }}
    {{- include "etcd-guard.labelsWith" (list . $roles) | nindent 4 }}
  {{- include "etcd-guard.annotations" (list .) | nindent 2 }}
rules:
  - apiGroups: [etcd-guard.io]
    resources: [etcdguards, exclusivelocks]
    verbs: [get, list, watch]
---
# Bind this role yourself, in the namespace of an etcd cluster, for the people who run that cluster. It is not part of
# any built-in role, because an EtcdGuard decides which Secrets etcd-guard authenticates with, where it sends those
# credentials, and who can delete the pods without a check.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: etcd-guard-edit
  {{- include "etcd-guard.metadata" . | nindent 2 }}
rules:
  - apiGroups: [etcd-guard.io]
    resources: [etcdguards]
    verbs: [create, update, patch, delete]
