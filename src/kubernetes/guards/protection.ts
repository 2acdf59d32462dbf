import { z } from 'zod';
import { PATHS } from '../../webhook/admission/review-handler.ts';
import { matchesLabels, findUnmetRequirements, type LabelRequirement } from './label-selector.ts';
import { labelSelector } from './schema.ts';
import {
  type KubernetesObject,
  ApiError,
  onApiError,
  orApiError,
  type ApiGetter,
  type ApiReader,
  API_TIMEOUT_MS,
} from '../api/api.ts';
import { NAMESPACES, VALIDATING_WEBHOOKS } from '../api/resources.ts';
import { PROTECT_LABEL } from '../../objects/protect-label.ts';

// Reads etcd-guard's webhook configuration to find out which requests the API server sends to etcd-guard for review.

/** Why deletions are not reviewed, and how to fix that. The message has no trailing full stop. */
export interface ProtectionGap {
  readonly reason: 'NamespaceNotLabelled' | 'WebhookNotRegistered' | 'NoSignOfEtcd' | 'NeedsSecrets';
  readonly message: string;
  /**
   * The pods whose deletions are not reviewed; their evictions still are. If absent, the gap covers all
   * pods, and neither deletions nor evictions are reviewed.
   */
  readonly pods?: readonly string[];
}

/** How the API server reaches a webhook: by a Service or by a URL. */
const clientConfig = z.object({
  service: z.object({ path: z.string().optional() }).optional(),
  url: z.string().optional(),
});

type ClientConfig = z.infer<typeof clientConfig>;

/**
 * True if the webhook calls this endpoint of etcd-guard. A path that belongs to none of etcd-guard's endpoints also
 * counts as a match, because a proxy may rewrite paths.
 */
function targetsEndpoint(endpoint: keyof typeof PATHS, client: ClientConfig): boolean {
  const segment = getLastSegment(getPath(client));
  return segment === getLastSegment(PATHS[endpoint]) || !Object.values(PATHS).map(getLastSegment).includes(segment);
}

function getPath({ service, url = '' }: ClientConfig): string {
  if (service !== undefined) return service.path ?? '';
  return URL.canParse(url) ? new URL(url).pathname : '';
}

function getLastSegment(path: string): string {
  return path.replace(/\/+$/, '').split('/').at(-1) ?? '';
}

/** The fields of a validating webhook that determine which requests it receives. */
const webhook = z.object({
  name: z.string().default(''),
  clientConfig: clientConfig.default({}),
  rules: z
    .array(
      z.object({
        apiGroups: z.array(z.string()).default([]),
        operations: z.array(z.string()).default([]),
        resources: z.array(z.string()).default([]),
      }),
    )
    .default([]),
  namespaceSelector: labelSelector.default({}),
  failurePolicy: z.string().optional(),
  matchConditions: z.array(z.object({ name: z.string() })).default([]),
});
const webhookConfiguration = z.object({ webhooks: z.array(webhook).default([]) });

type Webhook = z.output<typeof webhook>;

/** The requests that a ValidatingWebhookConfiguration sends to etcd-guard. */
export interface WebhookScope {
  /** The name of the ValidatingWebhookConfiguration. */
  readonly configuration: string;
  /** etcd-guard's webhooks. If empty, the API server sends no requests. */
  readonly webhooks: readonly Webhook[];
}

const MATCH_ALL_RULE = { apiGroups: ['*'], operations: ['*'], resources: ['*'] };
/** Selects the protected namespaces. Users set the value `enabled`, and etcd-guard itself sets `auto`. */
const PROTECTED_NAMESPACE_SELECTOR = {
  matchExpressions: [{ key: PROTECT_LABEL, operator: 'In', values: ['enabled', 'auto'] }],
};

// The names of match conditions in deploy/chart/templates/60-webhook.yaml.

/** Filters for pods that look like etcd. */
export const LOOKS_LIKE_ETCD = 'looks-like-etcd';
/** These two split the requests into etcd's and the others. */
export const WAITS_FOR_GUARD = 'waits-for-guard';
export const NEED_NOT_WAIT = 'need-not-wait-for-guard';

/** Returns the webhook to assume if the configuration can't be read or parsed. */
function buildAssumedWebhook(endpoint: keyof typeof PATHS): Webhook {
  const podFilters = {
    namespaceSelector: PROTECTED_NAMESPACE_SELECTOR,
    matchConditions: [{ name: LOOKS_LIKE_ETCD }],
  };
  return webhook.parse({ rules: [MATCH_ALL_RULE], ...(endpoint === 'pods' && podFilters) });
}

/** Parses the scope from a webhook configuration. `object` is null if the configuration does not exist. */
export function parseWebhookScope(
  object: KubernetesObject | null,
  configuration: string,
  endpoint: keyof typeof PATHS = 'pods',
): WebhookScope {
  if (object === null) return { configuration, webhooks: [] };
  const { webhooks } = webhookConfiguration.safeParse(object).data ?? {};
  const endpointWebhooks = webhooks?.filter((candidate) => targetsEndpoint(endpoint, candidate.clientConfig));
  return { configuration, webhooks: endpointWebhooks ?? [buildAssumedWebhook(endpoint)] };
}

/**
 * Reads the scope of the named configuration. Uses `fallback` if reading is forbidden: etcd-guard has no right to read
 * the configuration when its certificates are managed externally. Rejects with any other ApiError.
 */
export async function readWebhookScope(
  api: ApiGetter,
  configuration: string,
  endpoint: keyof typeof PATHS = 'pods',
  fallback: WebhookScope['webhooks'] = [buildAssumedWebhook(endpoint)],
): Promise<WebhookScope> {
  return api
    .get(VALIDATING_WEBHOOKS, configuration, API_TIMEOUT_MS)
    .then((object) => parseWebhookScope(object, configuration, endpoint))
    .catch(onApiError({ configuration, webhooks: fallback }, 'forbidden'));
}

/**
 * Reads the combined scope of the default configuration and of all others with an etcd-guard
 * webhook.
 */
export async function discoverWebhookScope(api: ApiReader): Promise<WebhookScope> {
  const configuration = 'etcd-guard';
  const configurations = await orApiError(api.list(VALIDATING_WEBHOOKS, {}, API_TIMEOUT_MS));
  if (configurations instanceof ApiError) {
    const fallback = { configuration, webhooks: [buildAssumedWebhook('pods')] };
    // CLI commands that run in etcd-guard's pod use its service account, which is allowed to read
    // only etcd-guard's own configuration.
    return configurations.code === 'forbidden'
      ? readWebhookScope(api, configuration).catch(onApiError(fallback))
      : fallback;
  }
  const webhooks = configurations.flatMap((object) => {
    const candidates = parseWebhookScope(object, configuration).webhooks;
    const hasEtcdGuardWebhook = candidates.some(({ name }) => name.endsWith('.etcd-guard.io'));
    return hasEtcdGuardWebhook || object.metadata.name === configuration ? candidates : [];
  });
  return { configuration, webhooks };
}

/** True if the webhook's rules match the operation on this resource. */
export function matchesRules(
  { rules }: Webhook,
  operation: string,
  { group, resource }: { readonly group: string; readonly resource: string },
): boolean {
  return rules.some(
    ({ apiGroups, operations, resources }) =>
      listMatches(apiGroups, group) && listMatches(operations, operation) && listMatches(resources, resource, '*/*'),
  );
}

/** True if a rule's list contains `*` or one of the values. */
function listMatches(entries: readonly string[], ...values: readonly string[]): boolean {
  return entries.some((entry) => entry === '*' || values.includes(entry));
}

export interface NamespaceLabels {
  readonly name: string;
  readonly labels: Readonly<Record<string, string>>;
}

/** Returns the webhooks whose rules match pod deletions, in any namespace. */
function getPodDeleteWebhooks({ webhooks }: WebhookScope): readonly Webhook[] {
  return webhooks.filter((candidate) => matchesRules(candidate, 'DELETE', { group: '', resource: 'pods' }));
}

/** True if the API server skips the webhook for pods of this namespace that don't look like etcd. */
export function filtersForEtcdPods(scope: WebhookScope, { labels }: NamespaceLabels): boolean {
  const podWebhooks = getPodDeleteWebhooks(scope).filter((candidate) =>
    matchesLabels(candidate.namespaceSelector, labels),
  );
  return podWebhooks.every(({ matchConditions }) => matchConditions.some(({ name }) => name === LOOKS_LIKE_ETCD));
}

/** True if, while etcd-guard is down, evictions and PVC deletions are denied only for some names (fails-closed.ts). */
export function isClosedByName(scope: WebhookScope, { labels }: NamespaceLabels): boolean {
  const webhooks = scope.webhooks.filter(({ namespaceSelector }) => matchesLabels(namespaceSelector, labels));
  const closed = webhooks.filter(({ failurePolicy }) => failurePolicy !== 'Ignore');
  const conditions = new Set(closed.flatMap(({ matchConditions }) => matchConditions.map(({ name }) => name)));
  // With the failure policy Fail, both halves of a webhook fail closed, so names don't matter.
  return conditions.has(WAITS_FOR_GUARD) && !conditions.has(NEED_NOT_WAIT);
}

const OWN_NAMESPACE_MESSAGE =
  "the API server does not ask etcd-guard about the pods of its own namespace, whatever its labels. Uninstalling etcd-guard also deletes the namespace etcd-guard, with etcd's PVCs: move this etcd to a namespace of its own";

/** Returns why the webhook is not called in a namespace, or null if it is. */
export function findNamespaceGap(scope: WebhookScope, namespace: NamespaceLabels): ProtectionGap | null {
  // The webhooks exclude it. That must not depend on reading their configuration, which may be forbidden.
  if (namespace.name === 'etcd-guard') return { reason: 'NamespaceNotLabelled', message: OWN_NAMESPACE_MESSAGE };
  const { configuration } = scope;
  const podWebhooks = getPodDeleteWebhooks(scope);
  if (podWebhooks.length === 0) {
    const message = `there is no ValidatingWebhookConfiguration ${configuration} for deletions of pods, so they are not checked: install it again, by helm upgrade or kubectl apply`;
    return { reason: 'WebhookNotRegistered', message };
  }
  const unmet = podWebhooks.map((candidate) => findUnmetRequirements(namespace.labels, candidate.namespaceSelector));
  if (unmet.some(({ length }) => length === 0)) return null;
  const message = describeExcludedNamespace(unmet[0] ?? [], namespace, NOT_CALLED_CONSEQUENCE);
  return { reason: 'NamespaceNotLabelled', message };
}

/** The API server sets this label, and users can't change it. */
const NAME_LABEL = 'kubernetes.io/metadata.name';
const NOT_CALLED_CONSEQUENCE = 'so the API server does not ask etcd-guard about its pods';

/** Describes why a webhook's selector excludes a namespace, the consequence, and the fix. */
export function describeExcludedNamespace(
  unmet: readonly LabelRequirement[],
  { name, labels }: NamespaceLabels,
  consequence: string,
): string {
  if (unmet.length === 0 || unmet.some(({ key }) => key === NAME_LABEL)) {
    return `namespace ${name} is excluded by the webhook's namespaceSelector, ${consequence}`;
  }
  const missing = unmet.filter(isPositive);
  const labelsToRemove = unmet.filter((requirement) => !isPositive(requirement)).map(({ key }) => key);
  const labelsToAdd = missing.map(({ key, values = [] }) => `${key}=${values[0] ?? 'enabled'}`);
  const problem =
    labelsToAdd.length > 0
      ? `is not labelled ${labelsToAdd.join(', ')}`
      : `is excluded because of its label ${labelsToRemove.join(', ')}`;
  const overwrite = missing.some(({ key }) => Object.hasOwn(labels, key));
  const command = [
    `kubectl label namespace ${name}`,
    ...(overwrite ? ['--overwrite'] : []),
    ...labelsToAdd,
    ...labelsToRemove.map((key) => `${key}-`),
  ];
  return `namespace ${name} ${problem}, ${consequence}: ${command.join(' ')}`;
}

/** True if the requirement can't be met without the label. */
function isPositive({ operator }: LabelRequirement): boolean {
  return operator === 'In' || operator === 'Exists';
}

/**
 * True if the namespace is being deleted; false if it can't be read. Guards in a terminating namespace protect nothing,
 * because the deletion can't be undone. A denial would also leave the namespace stuck: since Kubernetes 1.33, its
 * EtcdGuards are deleted only after its pods.
 */
export async function isNamespaceTerminating(api: ApiGetter, namespace: string, timeoutMs: number): Promise<boolean> {
  const object = await api.get(NAMESPACES, namespace, timeoutMs).catch(onApiError(null));
  return object?.metadata.deletionTimestamp !== undefined;
}
