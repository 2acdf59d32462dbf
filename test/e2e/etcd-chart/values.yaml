image: etcd:1
replicas: 3
policy: Parallel
strategy: RollingUpdate
whenScaled: Retain
members: all
# The initial cluster state, in a variable or in a flag.
stateVariable: new
stateFlag: ''
