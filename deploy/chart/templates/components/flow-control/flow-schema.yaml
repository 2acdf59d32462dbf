{{- if .Values.flowControl.enabled }}
# A separate priority level instead of workload-high. A deletion holds its seat in that level while it waits for
# etcd-guard, so many deletions at once could leave no seat for the reads that etcd-guard needs in order to respond.
apiVersion: flowcontrol.apiserver.k8s.io/v1
kind: PriorityLevelConfiguration
metadata:
  name: etcd-guard
  {{- include "etcd-guard.metadata" . | nindent 2 }}
spec:
  type: Limited
  limited:
    # About 4 % of all seats (23 of the default 600). Other levels can't borrow them.
    nominalConcurrencyShares: 10
    lendablePercent: 0
    limitResponse:
      type: Queue
      queuing:
        # etcd-guard is the only user of this level, so one queue is enough.
        queues: 1
        handSize: 1
        queueLengthLimit: 500
---
apiVersion: flowcontrol.apiserver.k8s.io/v1
kind: FlowSchema
metadata:
  name: etcd-guard
  {{- include "etcd-guard.metadata" . | nindent 2 }}
spec:
  # Takes precedence over the FlowSchema "service-accounts" (9000), which also matches.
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
{{- end }}
