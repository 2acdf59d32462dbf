# `enforce` denies unsafe requests. `audit` allows them, reports what would be denied, and overrides every failure
# policy with `Ignore`. Read docs/install/audit-mode.md before you switch from `enforce` to `audit`.
mode: enforce

# What happens in protected namespaces while no replica responds in time. `FailForEtcd` denies deletions of etcd's pods
# and PVCs, and evictions, except those of Deployments' and CronJobs' pods. `Fail` denies all evictions and PVC deletions,
# and makes no exception for break-glass or lost nodes. `Ignore` allows everything without a check, so etcd can lose its
# quorum and its data. See docs/operate/guard-down.md.
failurePolicy: FailForEtcd

autoProtect:
  # Creates an EtcdGuard for each unprotected etcd cluster that a StatefulSet or an operator runs, and labels its
  # namespace. If you turn this off later, those EtcdGuards stay active.
  enabled: true
  # Lets etcd-guard read the Secrets of all namespaces, so that auto-protect finds etcd's password or client
  # certificate. Without them, etcd-guard checks etcd by its metrics, or else keeps only the data. See
  # docs/protect/auto-protect.md#with-and-without-credentials.
  secrets: false
  # Deletion protection in the EtcdGuards that auto-protect manages. Their PVCs and namespaces can be deleted only after
  # you turn deletion protection off. Turn this off where automation deletes etcd clusters. Your own EtcdGuards have
  # deletion protection unless they set `policy.deletionProtection: false`, whatever this value is.
  deletionProtection: true

image:
  # The image repository, including its registry.
  repository: etcd-guard
  # The image tag. If empty, the chart's `appVersion` is used.
  tag: ''
  # The image digest (`sha256:…`). If set, it is used instead of the tag.
  digest: ''
  # The image pull policy. If empty, Kubernetes' default applies.
  pullPolicy: ''

# Pull secrets for the registry, such as `[{name: registry}]`.
imagePullSecrets: []

# Number of replicas. While no replica responds, `failurePolicy` decides what happens to deletions.
replicaCount: 2

# Resource requests and limits. The Node.js heap size follows the memory limit. `null` removes a request or a limit.
resources:
  limits:
    memory: 384Mi
  requests:
    cpu: 250m
    memory: 192Mi

# Priority class of the pods. If empty, the ResourceQuota for the priority class is omitted too.
priorityClassName: system-cluster-critical

# Topology spread constraints of the pods. The default `affinity` already prefers different nodes and zones.
topologySpreadConstraints: []

# Node selector of the pods. It is merged into the default, `kubernetes.io/os: linux`.
nodeSelector: {}

# Additional tolerations of the pods.
tolerations: []

# Affinity of the pods. By default the replicas prefer different nodes and zones; a `podAntiAffinity` here replaces that
# preference.
affinity: {}

webhook:
  # How long the API server waits for a response from the webhook.
  timeoutSeconds: 10
  # The port on which the pods serve the webhook, unless `hostNetwork.enabled` is set. Control planes of private GKE
  # clusters can reach only 443 and 10250.
  port: 10250
  # Calls the webhook only for pods that look like etcd, so that other pods can be deleted while no replica responds.
  # Turning this on ends the protection of pods that don't look like etcd. Their EtcdGuard then reports NoSignOfEtcd.
  etcdOnly: true

certificate:
  # Who issues and renews the serving certificate: `self` (etcd-guard), `cert-manager`, or `secret` (you).
  source: self
  # The Secret with `tls.crt` and `tls.key`, for the sources `cert-manager` and `secret`.
  secretName: etcd-guard-serving
  # The CA that signed the serving certificate, in PEM format, for the source `secret`.
  caBundle: ''

crds:
  # Installs and upgrades the CRDs: EtcdGuard and, with `exclusiveLocks`, ExclusiveLock.
  enabled: true
  # Keeps the CRDs, and with them every EtcdGuard, when the chart is uninstalled.
  keep: true

networkPolicy:
  # Creates a NetworkPolicy that admits all traffic to the webhook port, admits `networkPolicy.metricsFrom` to the
  # metrics port, and allows all egress.
  enabled: true
  # Who may scrape the metrics port, as the `from` list of a NetworkPolicy rule. Your list replaces the default, which
  # admits pods labelled `app.kubernetes.io/name: prometheus` in any namespace.
  metricsFrom:
    - namespaceSelector: {}
      podSelector:
        matchLabels:
          app.kubernetes.io/name: prometheus

# Additional flags for `etcd-guard serve`, such as `[--log-level=debug]`.
extraArgs: []

# Additional environment variables, such as `[{name: OTEL_EXPORTER_OTLP_ENDPOINT, value: http://collector:4318}]`.
extraEnv: []

# ConfigMaps and Secrets with additional environment variables.
extraEnvFrom: []

# Additional volumes of the pods.
extraVolumes: []

# Additional volume mounts of the etcd-guard container.
extraVolumeMounts: []

# Sidecar containers. While a sidecar is not ready, its replica receives no admission requests.
extraContainers: []

# Init containers.
extraInitContainers: []

# Merged into the pods' security context.
podSecurityContext: {}

# Merged into the security context of the etcd-guard container.
containerSecurityContext: {}

# Merged into the liveness probe. An `exec`, `tcpSocket` or `grpc` handler replaces the default `httpGet`.
livenessProbe: {}

# Merged into the readiness probe. An `exec`, `tcpSocket` or `grpc` handler replaces the default `httpGet`.
readinessProbe: {}

# Merged into the Deployment's strategy. The default rolling update keeps a replica ready at all times. With `type:
# Recreate`, etcd-guard is down during each upgrade.
strategy: {}

# How many old ReplicaSets are kept.
revisionHistoryLimit: null

# Termination grace period of the pods. If null, it is long enough for the default `--shutdown-delay` and the requests
# in flight.
terminationGracePeriodSeconds: null

# DNS policy of the pods. If empty, the pods use the cluster's DNS, even with `hostNetwork.enabled`.
dnsPolicy: ''

# DNS configuration of the pods: name servers, search domains and options.
dnsConfig: {}

# Entries for /etc/hosts.
hostAliases: []

# Set to `false` to run each pod in a user namespace.
hostUsers: null

# RuntimeClass of the pods.
runtimeClassName: ''

# Scheduler of the pods.
schedulerName: ''

# Whether Kubernetes mounts the service account token. etcd-guard requires the token: if you set `false`, mount it with
# `extraVolumes` and `extraVolumeMounts`.
automountServiceAccountToken: null

podDisruptionBudget:
  # Creates a PodDisruptionBudget, so that drains evict one replica of etcd-guard at a time.
  enabled: true

# Additional manifests, as objects or strings. They are rendered as Helm templates.
extraObjects: []

# Labels for all objects, such as the label by which your Prometheus selects PodMonitors.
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
  # Creates a PodMonitor that scrapes every replica, ready or not, and the alerts, for the Prometheus operator. The
  # scrape job is named `quorum-guard`.
  enabled: false

clientCertificate:
  # Accepts admission requests only from API servers that present a client certificate.
  enabled: false

controlPlane:
  # For kubeadm control planes (deploy/control-plane): runs etcd-guard as root on the control-plane nodes, and connects
  # to their etcd with kubeadm's client certificate.
  enabled: false

dashboard:
  # Creates the Grafana dashboard, as a ConfigMap with the label grafana_dashboard for Grafana's sidecar.
  enabled: false

exclusiveLocks:
  # Enables ExclusiveLocks, which allow only the listed actors to change objects with certain labels.
  enabled: false
  # Additional resources that can be locked, such as `[cronjobs.batch]`.
  resources: []

flowControl:
  # Gives etcd-guard's requests to the API server their own priority level.
  enabled: false

hibernation:
  # Lets the pod garbage collector delete terminated pods without calling etcd-guard, for clusters that are shut down
  # with all their nodes. Only `failurePolicy: Fail` needs this.
  enabled: false

hostNetwork:
  # Runs the replicas on the host network, for API servers that can reach nodes but not pods, as in some managed
  # clusters with a custom network plugin.
  enabled: false
  # The host port for the webhook, in place of `webhook.port`.
  port: 10443
  # The host port for metrics and probes.
  metricsPort: 10080

injection:
  # Adds the settings in an EtcdGuard's spec.inject to new etcd pods: files from ConfigMaps, a readiness gate, a longer
  # grace period.
  enabled: false

metricsAuth:
  # Serves the metrics port over TLS, and requires a bearer token.
  enabled: false

openshift:
  # Omits the fixed user and group ids, because OpenShift assigns ids to each namespace and rejects pods that request
  # others.
  enabled: false

restarts:
  # Checks pod updates that stop a running pod, or restart etcd in it, like an eviction of that pod.
  enabled: false

roleFloor:
  # Installs an admission policy in the API server that protects the leader while etcd-guard is down.
  enabled: false
