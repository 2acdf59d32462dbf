# A level of its own, not workload-high: a deletion keeps its place there while etcd-guard is asked, and
# enough of them would leave none for what etcd-guard has to read before it can answer.
apiVersion: flowcontrol.apiserver.k8s.io/v1
kind: PriorityLevelConfiguration
metadata:
  name: etcd-guard
spec:
  type: Limited
  limited:
    # Some 4 % of all places (23 of the 600 that are the default), which nobody else borrows.
    nominalConcurrencyShares: 10
    lendablePercent: 0
    limitResponse:
      type: Queue
      queuing:
        # One user, so there is nobody to be fair to.
        queues: 1
        handSize: 1
        queueLengthLimit: 500
---
apiVersion: flowcontrol.apiserver.k8s.io/v1
kind: FlowSchema
metadata:
  name: etcd-guard
spec:
  # Before "service-accounts" (9000), which would match too.
  matchingPrecedence: 1000
  priorityLevelConfiguration:
    name: etcd-guard
  rules:
    - subjects:
        - kind: ServiceAccount
          serviceAccount:
            name: etcd-guard
            namespace: etcd-guard
      resourceRules:
        - verbs: ['*']
          apiGroups: ['*']
          resources: ['*']
          namespaces: ['*']
          clusterScope: true
      nonResourceRules:
        - verbs: ['*']
          nonResourceURLs: ['*']
