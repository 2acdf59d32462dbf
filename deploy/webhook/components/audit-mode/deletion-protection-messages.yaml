# The enforcing messages say that the data is protected, and how to delete it anyway. As a warning about a deletion that
# has succeeded, both would be wrong.
- op: test
  path: /spec/validations/0/expression
  value: request.kind.kind != 'Namespace'
- op: replace
  path: /spec/validations/0/messageExpression
  value: >-
    'etcd-guard (audit mode) would deny this request (DeletionProtected): this namespace has the data of ' +
    variables.cluster + '.'
- op: test
  path: /spec/validations/1/reason
  value: Forbidden
- op: replace
  path: /spec/validations/1/messageExpression
  value: >-
    'etcd-guard (audit mode) would deny this request (DeletionProtected): this EtcdGuard records the PVCs of ' +
    variables.cluster + '.'
- op: test
  path: /spec/validations/2/reason
  value: Forbidden
- op: replace
  path: /spec/validations/2/messageExpression
  value: >-
    'etcd-guard (audit mode) would deny this request (DeletionProtected): this PVC has data of ' +
    variables.cluster + (variables.hasAnswered ? '' : ', and ' + variables.whyUnknown) + '.'
