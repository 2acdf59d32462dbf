import { z } from 'zod';
import { PATHS } from '../../webhook/admission/review-handler.ts';
import { matchesLabels, unmetBy, type LabelRequirement } from './label-selector.ts';
import { labelSelector } from './schema.ts';
import {
  type KubernetesObject,
  ApiError,
  onApiError,
  orApiError,
  type ApiGetter,
  type ApiReader,
  API_MS,
} from '../api/api.ts';
import { NAMESPACES, VALIDATING_WEBHOOKS } from '../api/resources.ts';

/** Why deletions are not reviewed, and how to fix that. The message has no trailing full stop. */
export interface Unprotected {
  readonly reason: 'NamespaceNotLabelled' | 'WebhookNotRegistered' | 'NoSignOfEtcd';
  readonly message: string;
  /**
   * The affected pods, whose evictions are still reviewed. If absent, neither deletions nor
   * evictions are reviewed in the whole namespace.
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
 * True unless the webhook points to one of etcd-guard's other endpoints. An unknown path counts as
 * a match, because a proxy may rewrite paths.
 */
function isAskedFor(wanted: keyof typeof PATHS, client: ClientConfig): boolean {
  const end = lastSegment(pathOf(client));
  return end === lastSegment(PATHS[wanted]) || !Object.values(PATHS).map(lastSegment).includes(end);
}

function pathOf({ service, url = '' }: ClientConfig): string {
  if (service !== undefined) return service.path ?? '';
  return URL.canParse(url) ? new URL(url).pathname : '';
}

function lastSegment(path: string): string {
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
  matchConditions: z.array(z.object({ name: z.string() })).default([]),
});
const webhookConfiguration = z.object({ webhooks: z.array(webhook).default([]) });

type Webhook = z.output<typeof webhook>;

/** The requests that a ValidatingWebhookConfiguration sends to etcd-guard. */
export interface Scope {
  readonly configuration: string;
  /** etcd-guard's webhooks. If empty, the API server sends no requests. */
  readonly webhooks: readonly Webhook[];
}

const EVERYTHING = { apiGroups: ['*'], operations: ['*'], resources: ['*'] };
/**
 * etcd-guard sets `auto` itself. Pods in those namespaces can be deleted while the webhook is down.
 */
const PROTECTED = {
  matchExpressions: [{ key: 'etcd-guard.io/protect', operator: 'In', values: ['enabled', 'auto'] }],
};
/**
 * The name of the match condition by which the API server filters for pods that look like etcd. See
 * deploy/webhook/components/etcd-only.
 */
export const LOOKS_LIKE_ETCD = 'looks-like-etcd';

/** Returns the webhook to assume if the configuration can't be read or parsed. */
function assumed(wanted: keyof typeof PATHS): Webhook {
  const ofPods = { namespaceSelector: PROTECTED, matchConditions: [{ name: LOOKS_LIKE_ETCD }] };
  return webhook.parse({ rules: [EVERYTHING], ...(wanted === 'reviews' && ofPods) });
}

/** Parses the scope from a webhook configuration, which is null if it does not exist. */
export function scopeOf(
  object: KubernetesObject | null,
  configuration: string,
  wanted: keyof typeof PATHS = 'reviews',
): Scope {
  if (object === null) return { configuration, webhooks: [] };
  const { webhooks } = webhookConfiguration.safeParse(object).data ?? {};
  const ours = webhooks?.filter((one) => isAskedFor(wanted, one.clientConfig));
  return { configuration, webhooks: ours ?? [assumed(wanted)] };
}

/**
 * Reads the scope of the named configuration. Uses `fallback` if reading is forbidden, as it is
 * when certificates are managed externally. Rejects with any other ApiError.
 */
export async function readScope(
  api: ApiGetter,
  configuration: string,
  wanted: keyof typeof PATHS = 'reviews',
  unread: Scope['webhooks'] = [assumed(wanted)],
): Promise<Scope> {
  return api
    .get(VALIDATING_WEBHOOKS, configuration, API_MS)
    .then((object) => scopeOf(object, configuration, wanted))
    .catch(onApiError({ configuration, webhooks: unread }, 'forbidden'));
}

/**
 * Reads the combined scope of the default configuration and of all others with an etcd-guard
 * webhook.
 */
export async function findScope(api: ApiReader): Promise<Scope> {
  const configuration = 'etcd-guard';
  const all = await orApiError(api.list(VALIDATING_WEBHOOKS, {}, API_MS));
  if (all instanceof ApiError) {
    const unread = { configuration, webhooks: [assumed('reviews')] };
    // Commands run in the guard's pod use its service account, which may read only its own
    // configuration.
    return all.code === 'forbidden'
      ? readScope(api, configuration).catch(onApiError(unread))
      : unread;
  }
  const webhooks = all.flatMap((one) => {
    const found = scopeOf(one, configuration).webhooks;
    const isOurs = found.some(({ name }) => name.endsWith('.etcd-guard.io'));
    return isOurs || one.metadata.name === configuration ? found : [];
  });
  return { configuration, webhooks };
}

/** True if the webhook's rules match the operation on this resource. */
export function isAskedAbout(
  { rules }: Webhook,
  operation: string,
  { group, resource }: { readonly group: string; readonly resource: string },
): boolean {
  return rules.some(
    ({ apiGroups, operations, resources }) =>
      names(apiGroups, group) && names(operations, operation) && names(resources, resource, '*/*'),
  );
}

/** True if a rule's list contains `*` or one of the values. */
function names(all: readonly string[], ...wanted: readonly string[]): boolean {
  return all.some((one) => one === '*' || wanted.includes(one));
}

export interface NamespaceLabels {
  readonly name: string;
  readonly labels: Readonly<Record<string, string>>;
}

/** Returns the webhooks whose rules match pod deletions, in any namespace. */
function askedAboutPods({ webhooks }: Scope): readonly Webhook[] {
  return webhooks.filter((one) => isAskedAbout(one, 'DELETE', { group: '', resource: 'pods' }));
}

/**
 * True if, in this namespace, the API server calls the webhook only for pods that look like etcd.
 */
export function looksForEtcdIn(scope: Scope, { labels }: NamespaceLabels): boolean {
  const asked = askedAboutPods(scope).filter((one) => matchesLabels(one.namespaceSelector, labels));
  return asked.every(({ matchConditions }) =>
    matchConditions.some(({ name }) => name === LOOKS_LIKE_ETCD),
  );
}

/** Returns why the webhook is not called in a namespace, or null if it is. */
export function unprotectedIn(scope: Scope, namespace: NamespaceLabels): Unprotected | null {
  const { configuration } = scope;
  const asked = askedAboutPods(scope);
  if (asked.length === 0) {
    const message = `there is no ValidatingWebhookConfiguration ${configuration} for deletions of pods, so they are not checked: install it again, by helm upgrade or kubectl apply`;
    return { reason: 'WebhookNotRegistered', message };
  }
  const unmet = asked.map((one) => unmetBy(namespace.labels, one.namespaceSelector));
  if (unmet.some(({ length }) => length === 0)) return null;
  const message = notSelected(unmet[0] ?? [], namespace, SO);
  return { reason: 'NamespaceNotLabelled', message };
}

/** The API server sets this label, and users can't change it. */
const NAME_LABEL = 'kubernetes.io/metadata.name';
const SO = 'so the API server does not ask the guard about its pods';

/** Describes why a webhook's selector excludes a namespace, the consequence, and the fix. */
export function notSelected(
  unmet: readonly LabelRequirement[],
  { name, labels }: NamespaceLabels,
  so: string,
): string {
  if (unmet.length === 0 || unmet.some(({ key }) => key === NAME_LABEL)) {
    return `namespace ${name} is left out by the webhook's namespaceSelector, ${so}`;
  }
  const missing = unmet.filter(isPositive);
  const surplus = unmet.filter((one) => !isPositive(one)).map(({ key }) => key);
  const added = missing.map(({ key, values = [] }) => `${key}=${values[0] ?? 'enabled'}`);
  const what =
    added.length > 0
      ? `is not labelled ${added.join(', ')}`
      : `is left out because of its label ${surplus.join(', ')}`;
  const overwrite = missing.some(({ key }) => Object.hasOwn(labels, key));
  const command = [
    `kubectl label namespace ${name}`,
    ...(overwrite ? ['--overwrite'] : []),
    ...added,
    ...surplus.map((key) => `${key}-`),
  ];
  return `namespace ${name} ${what}, ${so}: ${command.join(' ')}`;
}

function isPositive({ operator }: LabelRequirement): boolean {
  return operator === 'In' || operator === 'Exists';
}

/**
 * True if the namespace is being deleted; false if it can't be read. Guards in a terminating
 * namespace protect nothing: its deletion can't be undone, and from Kubernetes 1.33 its pods must
 * be deleted before its guards are.
 */
export async function isNamespaceTerminating(
  reads: ApiGetter,
  namespace: string,
  withinMs: number,
): Promise<boolean> {
  const object = await reads.get(NAMESPACES, namespace, withinMs).catch(onApiError(null));
  return object?.metadata.deletionTimestamp !== undefined;
}
