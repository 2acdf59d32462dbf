# The enforcing messages say how to delete the pod anyway, but in audit mode it is deleted already.
- op: test
  path: /spec/validations/0/reason
  value: Forbidden
- op: replace
  path: /spec/validations/0/messageExpression
  value: >-
    'etcd-guard (audit mode) would deny this request (LeaderProtected): ' + oldObject.metadata.name +
    ' is labelled etcd-guard.io/role: leader.'
- op: replace
  path: /spec/validations/0/message
  value: >-
    etcd-guard (audit mode) would deny this request (LeaderProtected): the pod is labelled etcd-guard.io/role: leader.
