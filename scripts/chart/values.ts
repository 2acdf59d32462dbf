import { z } from 'zod';
import { MODES } from '../../src/webhook/admission/mode.ts';

/** The subset of JSON Schema that the chart's values use. */
export interface Schema {
  readonly type?: string | readonly string[];
  readonly enum?: readonly string[];
  readonly minimum?: number;
  readonly maximum?: number;
  readonly minItems?: number;
  readonly pattern?: string;
  readonly items?: Schema;
  readonly additionalProperties?: Schema | boolean;
  readonly propertyNames?: { readonly not: { readonly enum: readonly string[] } };
}

/** A chart value. Its template must work if it is missing, because `helm upgrade --reuse-values` adds no defaults. */
export interface Value {
  /** The dotted path. */
  readonly name: string;
  readonly description: string;
  readonly schema: Schema;
  /** The field that the value replaces, as `KIND[/NAME] PATH`. The default is read from that field. */
  readonly at?: string;
  /** Templates keyed by `WEBHOOK FIELD`. Used instead of `at`, whose paths can't contain the dots of webhook names. */
  readonly webhookTemplates?: Readonly<Record<string, string>>;
  /** The field that the value is written to, if it is set. A list is appended to the list in the manifests. */
  readonly into?: string;
  /** The map in the manifests that the value is merged into. */
  readonly overrides?: string;
  /** The default, if there is no `at`. */
  readonly defaultValue?: unknown;
}

const STRING = { type: 'string' };
const BOOLEAN = { type: 'boolean' };
/** With null, the chart or Kubernetes chooses the setting. */
const NULLABLE_BOOLEAN = { type: ['boolean', 'null'] };
const PORT = { type: 'integer', minimum: 1024, maximum: 65_535 };
const MAP = { type: 'object' };
const OBJECTS = { type: 'array', items: MAP };
const STRING_MAP = { type: 'object', additionalProperties: STRING };
/** Selectors find etcd-guard's pods by this label. */
const LABELS = { ...STRING_MAP, propertyNames: { not: { enum: ['app.kubernetes.io/name'] } } };

export const PROTECTED = { 'etcd-guard.io/protect': 'enabled' };

const POD = 'Deployment spec.template.spec';
const CONTAINER = `${POD}.containers.etcd-guard`;
const WEBHOOK = 'ValidatingWebhookConfiguration/etcd-guard webhooks.*';

function setFailurePolicies(webhooks: readonly string[], template: string): Record<string, string> {
  return Object.fromEntries(webhooks.map((name) => [`${name}.etcd-guard.io failurePolicy`, template]));
}

/** FailForEtcd counts as Ignore here. The component fail-for-etcd sets Fail on the webhooks that match etcd. */
const IS_FAIL = 'eq .Values.autoProtect.failurePolicy "Fail"';

/** All values except the components' switches and settings, in the order of values.yaml. */
export const VALUES: readonly Value[] = [
  {
    name: 'mode',
    description:
      '`enforce` denies unsafe requests. `audit` allows them, reports what would be denied, and overrides every failure policy with `Ignore`. Read docs/install/audit-mode.md before you switch from `enforce` to `audit`.',
    schema: { enum: MODES },
    defaultValue: 'enforce',
  },
  {
    name: 'image.repository',
    description: 'The image repository, including its registry.',
    schema: STRING,
    defaultValue: 'etcd-guard',
  },
  {
    name: 'image.tag',
    description: "The image tag. If empty, the chart's `appVersion` is used.",
    schema: STRING,
    defaultValue: '',
  },
  {
    name: 'image.digest',
    description: 'The image digest (`sha256:…`). If set, it is used instead of the tag.',
    schema: { ...STRING, pattern: '^(sha256:[0-9a-f]{64})?$' },
    defaultValue: '',
  },
  {
    name: 'image.pullPolicy',
    description: "The image pull policy. If empty, Kubernetes' default applies.",
    schema: { enum: ['', 'Always', 'IfNotPresent', 'Never'] },
    into: `${CONTAINER}.imagePullPolicy`,
    defaultValue: '',
  },
  {
    name: 'imagePullSecrets',
    description: 'Pull secrets for the registry, such as `[{name: registry}]`.',
    schema: OBJECTS,
    into: `${POD}.imagePullSecrets`,
    defaultValue: [],
  },
  {
    name: 'replicaCount',
    description:
      'Number of replicas. While no replica responds, `webhook.failurePolicy` and `autoProtect.failurePolicy` decide what happens to deletions.',
    schema: { type: 'integer', minimum: 1 },
    at: 'Deployment spec.replicas',
  },
  {
    name: 'resources',
    description: 'Resource requests and limits. The Node.js heap size follows the memory limit.',
    schema: MAP,
    at: `${CONTAINER}.resources`,
  },
  {
    name: 'priorityClassName',
    description: 'Priority class of the pods. If empty, the ResourceQuota for the priority class is omitted too.',
    schema: STRING,
    at: `${POD}.priorityClassName`,
  },
  {
    name: 'topologySpreadConstraints',
    description:
      'Topology spread constraints of the pods. The default `affinity` already prefers different nodes and zones.',
    schema: OBJECTS,
    into: `${POD}.topologySpreadConstraints`,
    defaultValue: [],
  },
  {
    name: 'nodeSelector',
    description: 'Node selector of the pods. It is merged into the default, `kubernetes.io/os: linux`.',
    schema: STRING_MAP,
    overrides: `${POD}.nodeSelector`,
    defaultValue: {},
  },
  {
    name: 'tolerations',
    description: 'Additional tolerations of the pods.',
    schema: OBJECTS,
    into: `${POD}.tolerations`,
    defaultValue: [],
  },
  {
    name: 'affinity',
    description:
      'Affinity of the pods. By default the replicas prefer different nodes and zones; a `podAntiAffinity` here replaces that preference.',
    schema: MAP,
    into: `${POD}.affinity`,
    defaultValue: {},
  },
  {
    name: 'webhook.failurePolicy',
    description:
      'What happens to deletions while no replica responds, in namespaces that you have labelled yourself. `Fail` denies them for pods, and leaves PVCs to `autoProtect.failurePolicy`. `Ignore` allows them without a check, also for PVCs. In namespaces that auto-protect has labelled, only `autoProtect.failurePolicy` applies.',
    schema: { enum: ['Fail', 'Ignore'] },
    webhookTemplates: setFailurePolicies(['pods', 'claims', 'restarts'], '.Values.webhook.failurePolicy'),
    defaultValue: 'Fail',
  },
  {
    name: 'webhook.evictionFailurePolicy',
    description:
      'Like `webhook.failurePolicy`, but only for evictions. With `Ignore`, only PodDisruptionBudgets limit evictions while no replica responds.',
    schema: { enum: ['Fail', 'Ignore'] },
    defaultValue: 'Fail',
  },
  {
    name: 'webhook.timeoutSeconds',
    description: 'How long the API server waits for a response from the webhook.',
    schema: { type: 'integer', minimum: 1, maximum: 30 },
    at: `${WEBHOOK}.timeoutSeconds`,
  },
  {
    name: 'webhook.port',
    description:
      'The port on which the pods serve the webhook, unless `hostNetwork.enabled` is set. Control planes of private GKE clusters can reach only 443 and 10250.',
    schema: PORT,
    at: `${CONTAINER}.ports.https.containerPort`,
  },
  {
    name: 'webhook.etcdOnly',
    description:
      'Call the webhook only for pods that look like etcd, so that other pods can be deleted while no replica responds. If null, it follows `matchConditions.enabled`, but stays off if a protected pod does not look like etcd.',
    schema: NULLABLE_BOOLEAN,
    defaultValue: null,
  },
  {
    name: 'matchConditions.enabled',
    description:
      'Let the API server allow the final DELETE of a terminating pod by itself, so that pods can finish terminating while no replica responds. If null, it is on from Kubernetes 1.30.',
    schema: NULLABLE_BOOLEAN,
    defaultValue: null,
  },
  {
    name: 'namespaceSelector',
    description:
      'Selects the protected namespaces. `etcd-guard init` sets the default label. To select only by other labels, set the default label to null.',
    schema: MAP,
    defaultValue: { matchLabels: PROTECTED },
  },
  {
    name: 'certificate.source',
    description:
      'Who issues and renews the serving certificate: `self` (etcd-guard), `cert-manager`, or `secret` (you).',
    schema: { enum: ['self', 'cert-manager', 'secret'] },
    defaultValue: 'self',
  },
  {
    name: 'certificate.secretName',
    description: 'The Secret with `tls.crt` and `tls.key`, for the sources `cert-manager` and `secret`.',
    schema: STRING,
    defaultValue: 'etcd-guard-serving',
  },
  {
    name: 'certificate.caBundle',
    description: 'The CA that signed the serving certificate, in PEM format, for the source `secret`.',
    schema: STRING,
    defaultValue: '',
  },
  {
    name: 'crds.enabled',
    description: 'Installs and upgrades the CRDs: EtcdGuard and, with `exclusiveLocks`, ExclusiveLock.',
    schema: BOOLEAN,
    defaultValue: true,
  },
  {
    name: 'crds.keep',
    description: 'Keeps the CRDs, and with them every EtcdGuard, when the chart is uninstalled.',
    schema: BOOLEAN,
    defaultValue: true,
  },
  {
    name: 'networkPolicy.enabled',
    description:
      'Creates a NetworkPolicy that admits all traffic to the webhook port, admits `networkPolicy.metricsFrom` to the metrics port, and allows all egress.',
    schema: BOOLEAN,
    defaultValue: true,
  },
  {
    name: 'networkPolicy.metricsFrom',
    description:
      'Who may scrape the metrics port, as the `from` list of a NetworkPolicy rule. Your list replaces the default, which admits pods labelled `app.kubernetes.io/name: prometheus` in any namespace.',
    // To Kubernetes, an empty list means everyone.
    schema: { ...OBJECTS, minItems: 1 },
    at: 'NetworkPolicy spec.ingress.*.from',
  },
  {
    name: 'extraArgs',
    description: 'Additional flags for `etcd-guard serve`, such as `[--log-level=debug]`.',
    schema: { type: 'array', items: STRING },
    defaultValue: [],
  },
  {
    name: 'extraEnv',
    description:
      'Additional environment variables, such as `[{name: OTEL_EXPORTER_OTLP_ENDPOINT, value: http://collector:4318}]`.',
    schema: OBJECTS,
    into: `${CONTAINER}.env`,
    defaultValue: [],
  },
  {
    name: 'extraEnvFrom',
    description: 'ConfigMaps and Secrets with additional environment variables.',
    schema: OBJECTS,
    into: `${CONTAINER}.envFrom`,
    defaultValue: [],
  },
  {
    name: 'extraVolumes',
    description: 'Additional volumes of the pods.',
    schema: OBJECTS,
    into: `${POD}.volumes`,
    defaultValue: [],
  },
  {
    name: 'extraVolumeMounts',
    description: 'Additional volume mounts of the etcd-guard container.',
    schema: OBJECTS,
    into: `${CONTAINER}.volumeMounts`,
    defaultValue: [],
  },
  {
    name: 'extraContainers',
    description: 'Sidecar containers. While a sidecar is not ready, its replica receives no admission requests.',
    schema: OBJECTS,
    into: `${POD}.containers`,
    defaultValue: [],
  },
  {
    name: 'extraInitContainers',
    description: 'Init containers.',
    schema: OBJECTS,
    into: `${POD}.initContainers`,
    defaultValue: [],
  },
  {
    name: 'podSecurityContext',
    description: "Merged into the pods' security context.",
    schema: MAP,
    overrides: `${POD}.securityContext`,
    defaultValue: {},
  },
  {
    name: 'containerSecurityContext',
    description: 'Merged into the security context of the etcd-guard container.',
    schema: MAP,
    overrides: `${CONTAINER}.securityContext`,
    defaultValue: {},
  },
  {
    name: 'livenessProbe',
    description:
      'Merged into the liveness probe. An `exec`, `tcpSocket` or `grpc` handler replaces the default `httpGet`.',
    schema: MAP,
    overrides: `${CONTAINER}.livenessProbe`,
    defaultValue: {},
  },
  {
    name: 'readinessProbe',
    description:
      'Merged into the readiness probe. An `exec`, `tcpSocket` or `grpc` handler replaces the default `httpGet`.',
    schema: MAP,
    overrides: `${CONTAINER}.readinessProbe`,
    defaultValue: {},
  },
  {
    name: 'strategy',
    description:
      "Merged into the Deployment's strategy. The default rolling update keeps a replica ready at all times. With `type: Recreate`, etcd-guard is down during each upgrade.",
    schema: MAP,
    overrides: 'Deployment spec.strategy',
    defaultValue: {},
  },
  {
    name: 'revisionHistoryLimit',
    description: 'How many old ReplicaSets are kept.',
    schema: { type: ['integer', 'null'], minimum: 0 },
    into: 'Deployment spec.revisionHistoryLimit',
    defaultValue: null,
  },
  {
    name: 'terminationGracePeriodSeconds',
    description:
      'Termination grace period of the pods. If null, it is long enough for the default `--shutdown-delay` and the requests in flight.',
    schema: { type: ['integer', 'null'], minimum: 1 },
    into: `${POD}.terminationGracePeriodSeconds`,
    defaultValue: null,
  },
  {
    name: 'dnsPolicy',
    description: "DNS policy of the pods. If empty, the pods use the cluster's DNS, even with `hostNetwork.enabled`.",
    schema: { enum: ['', 'ClusterFirst', 'ClusterFirstWithHostNet', 'Default', 'None'] },
    into: `${POD}.dnsPolicy`,
    defaultValue: '',
  },
  {
    name: 'dnsConfig',
    description: 'DNS configuration of the pods: name servers, search domains and options.',
    schema: MAP,
    into: `${POD}.dnsConfig`,
    defaultValue: {},
  },
  {
    name: 'hostAliases',
    description: 'Entries for /etc/hosts.',
    schema: OBJECTS,
    into: `${POD}.hostAliases`,
    defaultValue: [],
  },
  {
    name: 'hostUsers',
    description: 'Set to `false` to run each pod in a user namespace.',
    schema: NULLABLE_BOOLEAN,
    into: `${POD}.hostUsers`,
    defaultValue: null,
  },
  {
    name: 'runtimeClassName',
    description: 'RuntimeClass of the pods.',
    schema: STRING,
    into: `${POD}.runtimeClassName`,
    defaultValue: '',
  },
  {
    name: 'schedulerName',
    description: 'Scheduler of the pods.',
    schema: STRING,
    into: `${POD}.schedulerName`,
    defaultValue: '',
  },
  {
    name: 'automountServiceAccountToken',
    description:
      'Whether Kubernetes mounts the service account token. etcd-guard requires the token: if you set `false`, mount it with `extraVolumes` and `extraVolumeMounts`.',
    schema: NULLABLE_BOOLEAN,
    into: `${POD}.automountServiceAccountToken`,
    defaultValue: null,
  },
  {
    name: 'podDisruptionBudget.enabled',
    description: 'Creates a PodDisruptionBudget, so that drains evict one replica of etcd-guard at a time.',
    schema: BOOLEAN,
    defaultValue: true,
  },
  {
    name: 'extraObjects',
    description: 'Additional manifests, as objects or strings. They are rendered as Helm templates.',
    schema: { type: 'array', items: { type: ['object', 'string'] } },
    defaultValue: [],
  },
  {
    name: 'commonLabels',
    description: 'Labels for all objects, such as the label by which your Prometheus selects PodMonitors.',
    schema: LABELS,
    defaultValue: {},
  },
  {
    name: 'commonAnnotations',
    description: 'Annotations for all objects.',
    schema: STRING_MAP,
    defaultValue: {},
  },
  { name: 'podLabels', description: 'Labels for the pods.', schema: LABELS, defaultValue: {} },
  {
    name: 'podAnnotations',
    description: 'Annotations for the pods.',
    schema: STRING_MAP,
    defaultValue: {},
  },
  {
    name: 'deploymentAnnotations',
    description: 'Annotations for the Deployment.',
    schema: STRING_MAP,
    defaultValue: {},
  },
  {
    name: 'serviceAnnotations',
    description: 'Annotations for the Service.',
    schema: STRING_MAP,
    defaultValue: {},
  },
  {
    name: 'serviceAccountAnnotations',
    description: 'Annotations for the ServiceAccount.',
    schema: STRING_MAP,
    defaultValue: {},
  },
];

/** Further settings of components. Each is listed below its component's switch. */
export const COMPONENT_VALUES: readonly Value[] = [
  {
    name: 'monitoring.renameJob',
    description:
      "Renames the scrape job to `quorum-guard`, so that etcd's standard alerts, as in kube-prometheus-stack, don't take etcd-guard's replicas for etcd members.",
    schema: BOOLEAN,
    defaultValue: false,
  },
  {
    name: 'autoProtect.secrets',
    description:
      'Lets etcd-guard read the Secrets of all namespaces, so that auto-protect can protect etcd clusters that require a client certificate or a password.',
    schema: BOOLEAN,
    defaultValue: false,
  },
  {
    name: 'autoProtect.failurePolicy',
    description:
      "What happens while no replica responds in time, in namespaces that auto-protect has labelled. `Ignore` allows deletions and evictions without a check. `FailForEtcd` denies the deletion of etcd's running pods, but an eviction or a PVC's deletion only if the pod or PVC has `etcd` in its name. `Fail` also denies other evictions and PVC deletions. For PVCs, this value also applies in namespaces that you have labelled yourself.",
    schema: { enum: ['Fail', 'FailForEtcd', 'Ignore'] },
    webhookTemplates: {
      ...setFailurePolicies(['pods.auto', 'claims.auto', 'restarts.auto'], `${IS_FAIL} | ternary "Fail" "Ignore"`),
      ...setFailurePolicies(['claims'], `${IS_FAIL} | ternary .Values.webhook.failurePolicy "Ignore"`),
    },
    defaultValue: 'Ignore',
  },
  {
    name: 'autoProtect.deletionProtection',
    description:
      'Turns on deletion protection in the EtcdGuards that auto-protect creates. Their PVCs and namespaces can then be deleted only after you turn deletion protection off. Leave this off where automation deletes etcd clusters.',
    schema: BOOLEAN,
    defaultValue: false,
  },
  {
    name: 'exclusiveLocks.resources',
    description: 'Additional resources that can be locked, such as `[cronjobs.batch]`.',
    schema: {
      type: 'array',
      items: { ...STRING, pattern: String.raw`^[a-z][-a-z0-9]*(\.[-a-z0-9]+)*$` },
    },
    defaultValue: [],
  },
  // Separate from webhook.port, which has no effect on the host network: users' firewalls expect port 10443.
  {
    name: 'hostNetwork.port',
    description: 'The host port for the webhook, in place of `webhook.port`.',
    schema: PORT,
    defaultValue: 10_443,
  },
  {
    name: 'hostNetwork.metricsPort',
    description: 'The host port for metrics and probes.',
    schema: PORT,
    defaultValue: 10_080,
  },
];

/** Returns the name of the value that turns a component on. */
export function getSwitchName(component: string): string {
  const name = component.replaceAll(/-(\w)/g, (_, letter: string) => letter.toUpperCase());
  return `${name}.enabled`;
}

export function componentValue(component: string, description: string): Value {
  return { name: getSwitchName(component), description, schema: BOOLEAN, defaultValue: false };
}

const treeSchema = z.record(z.string(), z.unknown());

/** Sets a dotted path in nested objects, and creates the objects that are missing. */
export function put(tree: Record<string, unknown>, name: string, value: unknown): void {
  const [first = '', ...rest] = name.split('.');
  if (rest.length === 0) {
    tree[first] = value;
    return;
  }
  const below = treeSchema.parse(tree[first] ?? {});
  put(below, rest.join('.'), value);
  tree[first] = below;
}
