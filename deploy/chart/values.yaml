# Made by `npm run chart` of scripts/chart/values.ts and of deploy/webhook.

image:
  # The image, with its registry.
  repository: etcd-guard
  # Its tag; if empty, the chart's appVersion.
  tag: ''
  # Its digest (`sha256:…`), which then counts instead of the tag.
  digest: ''
  # If empty, Kubernetes' default for such a tag.
  pullPolicy: ''

# Secrets for the registry, such as `[{name: registry}]`.
imagePullSecrets: []

# Number of replicas. While none answers, deletions of etcd pods are refused, and evictions in protected namespaces.
replicaCount: 2

# Requests and limits. The heap grows with the memory limit.
resources:
  limits:
    memory: 384Mi
  requests:
    cpu: 250m
    memory: 192Mi

# Priority class of the pods. If empty, the ResourceQuota for it is left out, too.
priorityClassName: system-cluster-critical

# Topology spread constraints of the pods. The default `affinity` already prefers different nodes and zones.
topologySpreadConstraints: []

# Labels of the nodes that may run it.
nodeSelector: {}

# Further node taints that it tolerates.
tolerations: []

# Affinity of the pods. By default the replicas prefer different nodes and zones; a `podAntiAffinity` here replaces that preference.
affinity: {}

webhook:
  # What happens to deletions while no replica answers: `Ignore` lets them through.
  failurePolicy: Fail
  # The same for evictions alone: `Ignore` leaves them to the PodDisruptionBudgets while no replica answers.
  evictionFailurePolicy: Fail
  # How long the API server waits for an answer.
  timeoutSeconds: 10
  # Port of the pods for reviews, without `hostNetwork`. Control planes of private GKE clusters reach only 443 and 10250.
  port: 10250
  # Whether the API server asks about pods that look like etcd only, so that others can be deleted while no replica answers. If null: as `matchConditions.enabled`, unless a protected pod does not look like it.
  etcdOnly: null

matchConditions:
  # Whether terminating pods can finish while no replica answers, since the API server itself allows their last DELETE. If null: from Kubernetes 1.30 on.
  enabled: null

# Which namespaces are protected. `etcd-guard init` sets the default label; to select by others only, set that one to null.
namespaceSelector:
  matchLabels:
    etcd-guard.io/protect: enabled

certificate:
  # Who makes and renews the serving certificate: `self` (etcd-guard), `cert-manager`, or `secret` (you).
  source: self
  # With `cert-manager` and `secret`: the Secret with tls.crt and tls.key.
  secretName: etcd-guard-serving
  # With `secret`: the CA that signed it, in PEM.
  caBundle: ''

crds:
  # Installs and upgrades the CRDs: EtcdGuard and, with `exclusiveLocks`, ExclusiveLock.
  enabled: true
  # Keeps the CRDs, and with them every EtcdGuard, when the chart is uninstalled.
  keep: true

networkPolicy:
  # A NetworkPolicy that admits reviews and Prometheus, and lets etcd-guard connect anywhere.
  enabled: true
  # Who may scrape the metrics port, as the `from` list of a NetworkPolicy rule. Your list replaces the default, which admits pods labelled `app.kubernetes.io/name: prometheus` in any namespace.
  metricsFrom:
    - namespaceSelector: {}
      podSelector:
        matchLabels:
          app.kubernetes.io/name: prometheus

# More flags of `etcd-guard serve`, such as `[--log-level=debug]`.
extraArgs: []

# More environment variables, such as `[{name: OTEL_EXPORTER_OTLP_ENDPOINT, value: http://collector:4318}]`.
extraEnv: []

# ConfigMaps and Secrets with more of them.
extraEnvFrom: []

# More volumes.
extraVolumes: []

# Where etcd-guard's container mounts them.
extraVolumeMounts: []

# Sidecars. While one is not ready, its replica gets no reviews.
extraContainers: []

# Init containers.
extraInitContainers: []

# Merged into the pods' security context.
podSecurityContext: {}

# Merged into that of etcd-guard's container.
containerSecurityContext: {}

# Merged into the liveness probe.
livenessProbe: {}

# Merged into the readiness probe.
readinessProbe: {}

# Merged into the Deployment's strategy, which keeps a replica ready throughout.
strategy: {}

# How many old ReplicaSets are kept.
revisionHistoryLimit: null

# If null: enough for the default `--shutdown-delay` and the reviews in flight.
terminationGracePeriodSeconds: null

# If empty, the cluster's DNS, also with `hostNetwork`.
dnsPolicy: ''

# Name servers, search domains and options.
dnsConfig: {}

# Entries for /etc/hosts.
hostAliases: []

# `false` gives each pod a user namespace.
hostUsers: null

# RuntimeClass of the pods.
runtimeClassName: ''

# Scheduler of the pods.
schedulerName: ''

# With `false`, mount the token by `extraVolumes`: etcd-guard needs it.
automountServiceAccountToken: null

podDisruptionBudget:
  # A PodDisruptionBudget that lets drains take one replica at a time.
  enabled: true

# More manifests, as objects or strings. They are rendered as templates.
extraObjects: []

# Labels for all objects, such as the one by which your Prometheus selects monitors.
commonLabels: {}

# Annotations for all objects.
commonAnnotations: {}

# Labels for the pods.
podLabels: {}

# Annotations for the pods.
podAnnotations: {}

# Annotations for the Deployment.
deploymentAnnotations: {}

# Annotations for the Service.
serviceAnnotations: {}

# Annotations for the ServiceAccount.
serviceAccountAnnotations: {}

monitoring:
  # For the Prometheus operator: a PodMonitor for every replica, ready or not, and the alerts.
  enabled: false

autoProtect:
  # Kubernetes 1.30 and newer: makes an EtcdGuard for each etcd of a StatefulSet or an operator that has none, and labels its namespace.
  enabled: false
  # Lets etcd-guard read the Secrets of all namespaces, to protect etcds that ask for a certificate or a password.
  secrets: false
  # What happens to deletions and evictions in the namespaces that it has labelled while no replica answers in time: `Ignore` lets them through, `FailForEtcd` refuses those of etcd, `Fail` also other evictions and PVC deletions. The same PVCs wait in namespaces that you have labelled.
  failurePolicy: Ignore
  # Gives its EtcdGuards deletion protection: their PVCs and namespaces can be deleted only after it is lifted. Leave it off where automation removes etcds.
  deletionProtection: false

clientCertificate:
  # Accepts reviews only from API servers that present a client certificate.
  enabled: false

controlPlane:
  # For control planes by kubeadm (deploy/control-plane): etcd-guard runs on control-plane nodes, as root, and asks their etcd with the client certificate that kubeadm has put there.
  enabled: false

dashboard:
  # The Grafana dashboard, as a ConfigMap with the label grafana_dashboard for Grafana's sidecar.
  enabled: false

exclusiveLocks:
  # ExclusiveLocks: only named actors may change objects with certain labels.
  enabled: false
  # What can be locked besides the usual kinds, such as `[cronjobs.batch]`.
  resources: []

flowControl:
  # Kubernetes 1.29 and newer: a priority level of its own for etcd-guard's requests to the API server.
  enabled: false

hibernation:
  # Kubernetes 1.30 and newer: lets the pod garbage collector delete ended pods without asking etcd-guard, for clusters that are shut down with all their nodes.
  enabled: false

hostNetwork:
  # For API servers that reach nodes but not pods, as some managed ones with a network plugin of their own: the replicas use the network of their node.
  enabled: false
  # Port of the nodes for reviews, in place of `webhook.port`.
  port: 10443
  # Port of the nodes for metrics and probes.
  metricsPort: 10080

injection:
  # Gives new etcd pods what spec.inject of their EtcdGuard names: files from ConfigMaps, a readiness gate, a longer grace period.
  enabled: false

metricsAuth:
  # TLS on the metrics port, and a token to read it.
  enabled: false

openshift:
  # For OpenShift, which assigns user ids to each namespace and refuses pods that ask for others.
  enabled: false

restarts:
  # Kubernetes 1.30 and newer: judges changes that end a running pod, or restart etcd in it, like an eviction of that pod.
  enabled: false

roleFloor:
  # Kubernetes 1.30 and newer: a policy in the API server that protects the leader while etcd-guard is down.
  enabled: false
