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

/** Why deletions are not judged, and what to do, in a sentence without its full stop. */
export interface Unprotected {
  readonly reason: 'NamespaceNotLabelled' | 'WebhookNotRegistered' | 'NoSignOfEtcd';
  readonly message: string;
  /** Whose; their evictions are judged. Absent: those of all pods of the namespace, and evictions, too. */
  readonly pods?: readonly string[];
}

/** How the API server reaches a webhook: by a Service or by a URL. */
const clientConfig = z.object({
  service: z.object({ path: z.string().optional() }).optional(),
  url: z.string().optional(),
});

type ClientConfig = z.infer<typeof clientConfig>;

/**
 * Whether a webhook of ours is asked for this, rather than for something else that we answer. A URL may
 * lead through a proxy that renames paths: then the configuration that the webhook stands in tells.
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

/** A webhook of a ValidatingWebhookConfiguration, as far as it tells what it is asked about. */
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

/** What the API server asks a guard about, by a ValidatingWebhookConfiguration. */
export interface Scope {
  readonly configuration: string;
  /** Those that are ours; none: it asks nothing. */
  readonly webhooks: readonly Webhook[];
}

const EVERYTHING = { apiGroups: ['*'], operations: ['*'], resources: ['*'] };
/** `auto` is written by guards themselves: while none answers, the pods of these namespaces can go. */
const PROTECTED = {
  matchExpressions: [{ key: 'etcd-guard.io/protect', operator: 'In', values: ['enabled', 'auto'] }],
};
/** By which the API server itself looks for signs of etcd: deploy/webhook/components/etcd-only. */
export const LOOKS_LIKE_ETCD = 'looks-like-etcd';

/** Gives what is taken for a configuration that can't be read or understood. */
function assumed(wanted: keyof typeof PATHS): Webhook {
  const ofPods = { namespaceSelector: PROTECTED, matchConditions: [{ name: LOOKS_LIKE_ETCD }] };
  return webhook.parse({ rules: [EVERYTHING], ...(wanted === 'reviews' && ofPods) });
}

/** Reads the scope from a configuration; null is one that is not there. */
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
 * The scope of the configuration of that name, or `unread` where there is no right to read it, as with
 * certificates by others. Rejects with any other ApiError.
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

/** Reads the scope without a name: of the standard configuration, and of all others with a webhook of ours. */
export async function findScope(api: ApiReader): Promise<Scope> {
  const configuration = 'etcd-guard';
  const all = await orApiError(api.list(VALIDATING_WEBHOOKS, {}, API_MS));
  if (all instanceof ApiError) {
    const unread = { configuration, webhooks: [assumed('reviews')] };
    // The guard's own account, which commands in its pod have, may read its configuration alone.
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

/** Whether a webhook is asked about an operation on these objects. */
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

/** Whether a rule's list has one of them, or all there is. */
function names(all: readonly string[], ...wanted: readonly string[]): boolean {
  return all.some((one) => one === '*' || wanted.includes(one));
}

export interface NamespaceLabels {
  readonly name: string;
  readonly labels: Readonly<Record<string, string>>;
}

/** Gives the webhooks that are asked about deletions of pods in some namespace. */
function askedAboutPods({ webhooks }: Scope): readonly Webhook[] {
  return webhooks.filter((one) => isAskedAbout(one, 'DELETE', { group: '', resource: 'pods' }));
}

/** Whether the API server looks for signs of etcd in a pod of the namespace before it asks about its deletion. */
export function looksForEtcdIn(scope: Scope, { labels }: NamespaceLabels): boolean {
  const asked = askedAboutPods(scope).filter((one) => matchesLabels(one.namespaceSelector, labels));
  return asked.every(({ matchConditions }) =>
    matchConditions.some(({ name }) => name === LOOKS_LIKE_ETCD),
  );
}

/** Tells why the webhook is not asked in a namespace; null: it is. */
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

/** Set by the API server itself, and unchangeable. */
const NAME_LABEL = 'kubernetes.io/metadata.name';
const SO = 'so the API server does not ask the guard about its pods';

/** Why a webhook's selector leaves a namespace out, what comes of it, and what to do. */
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
 * A namespace that is being deleted can't be kept. Its guards guard nothing: from Kubernetes 1.33 on
 * its pods have to go before they do. One that can't be read is taken as staying.
 */
export async function isNamespaceTerminating(
  reads: ApiGetter,
  namespace: string,
  withinMs: number,
): Promise<boolean> {
  const object = await reads.get(NAMESPACES, namespace, withinMs).catch(onApiError(null));
  return object?.metadata.deletionTimestamp !== undefined;
}
