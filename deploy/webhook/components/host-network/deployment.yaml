- op: add
  path: /spec/template/spec/hostNetwork
  value: true
# Keep using the cluster's DNS, because spec.members.addresses may contain Service names.
- op: add
  path: /spec/template/spec/dnsPolicy
  value: ClusterFirstWithHostNet
# Don't start an extra replica during an upgrade, because there may be no node with the ports free.
- op: replace
  path: /spec/strategy/rollingUpdate
  value:
    maxUnavailable: 1
    maxSurge: 0
# The kubelet uses port 10250, and port 8080 is in use on many nodes.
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
# If no node has the ports free, new pods can't start. Report the rollout as failed after two minutes.
- op: add
  path: /spec/progressDeadlineSeconds
  value: 120
