- op: add
  path: /spec/template/spec/hostNetwork
  value: true
# For spec.members.addresses with names of the cluster.
- op: add
  path: /spec/template/spec/dnsPolicy
  value: ClusterFirstWithHostNet
# A third replica, as an upgrade starts one, might find no node with free ports.
- op: replace
  path: /spec/strategy/rollingUpdate
  value:
    maxUnavailable: 1
    maxSurge: 0
# 10250 is the kubelet's, and 8080 taken on many nodes.
- op: test
  path: /spec/template/spec/containers/0/args/1
  value: --listen=:10250
- op: replace
  path: /spec/template/spec/containers/0/args/1
  value: --listen=:10443
- op: test
  path: /spec/template/spec/containers/0/args/2
  value: --metrics-listen=:8080
- op: replace
  path: /spec/template/spec/containers/0/args/2
  value: --metrics-listen=:10080
- op: replace
  path: /spec/template/spec/containers/0/ports
  value:
    - name: https
      containerPort: 10443
      protocol: TCP
    - name: metrics
      containerPort: 10080
      protocol: TCP
# Without a node with free ports new pods can't start: the rollout fails instead of waiting.
- op: add
  path: /spec/progressDeadlineSeconds
  value: 120
