import { isDeepStrictEqual } from 'node:util';
import { recordOf } from '../../../text/json.ts';
import {
  reportable,
  type ApiError,
  type KubernetesApi,
  type KubernetesObject,
} from '../../../cluster/api/api.ts';
import type { ResourceDiscovery } from '../../../cluster/api/discovery.ts';
import { Informer } from '../../../cluster/api/informer.ts';
import {
  NAMESPACES,
  readScope,
  type NamespaceLabels,
  type Scope,
} from '../../../cluster/guards/protection.ts';
import { WorkQueue, type QueueTiming } from '../../../sharing/work-queue.ts';
import { isOld, renewAfterMs } from '../../../status/intervals.ts';
import { LockCounting } from './counting.ts';
import type { LockReader } from './reader.ts';
import { decodeLock, keyOf, locksIn, type LockObject, type LockStatus } from './resource.ts';
import { isCovered, lockStatusOf, whyNotHeld, type LockFindings } from './status.ts';

/** What keeping the status of locks needs from outside. */
export interface LockStatusContext {
  readonly api: KubernetesApi;
  readonly known: Pick<LockReader, 'keys'>;
  readonly discovery: ResourceDiscovery;
  /** Name of the ValidatingWebhookConfiguration that has the API server ask about changes. */
  readonly webhookConfiguration: string;
  /** Whether this program answers it. If not, and if it may not be read either, there is none. */
  readonly answers: boolean;
  /** Asked right before each write: whether this replica holds the Lease at this moment. */
  readonly mayWrite: () => boolean;
  /** `about` is the lock, or what else could not be read or written. */
  readonly onFailed: (about: string, error: ApiError) => void;
}

const API_MS = 3_000;
const REFRESH_MS = 30_000;
/** How often the webhook's configuration is read while it is missing or lacks something: that may be being added. */
const MISSING_MS = 2_000;
/** The place of the webhook's configuration among the keys of locks. */
const CONFIGURATION = '';
const CONFLICT_MS = 1_000;
/** Lists of many objects: few at a time, and never often for one lock. */
const TIMING: QueueTiming = { settleMs: 100, spacingMs: 2_000, concurrency: 2 };

/** Writes what is known of each lock to its status, while this replica holds the Lease. */
export class LockStatusReconciler {
  readonly #context: LockStatusContext;
  readonly #counting: LockCounting;
  readonly #queue = new WorkQueue(
    (key) => (key === CONFIGURATION ? this.#readScope() : this.#refresh(key)),
    TIMING,
  );
  /** When this reconciler has written each, by its own clock. */
  readonly #written = new Map<string, number>();
  /** For their labels, which say where locks hold. */
  readonly #namespaces: Informer<NamespaceLabels>;
  /** Locks on resources that the webhook's rules don't name. */
  readonly #unasked = new Set<string>();
  /** null: not known yet, and no lock is looked at before. */
  #scope: Scope | null = null;
  #leading = false;

  constructor(context: LockStatusContext) {
    const { api, known, onFailed } = context;
    this.#context = context;
    this.#counting = new LockCounting(context);
    this.#namespaces = new Informer(
      api,
      { resource: NAMESPACES, options: { metadataOnly: true }, read: labelsOf },
      {
        onChanged: (now, before) => {
          if (before === null || isDeepStrictEqual(now, before)) return;
          for (const key of known.keys) if (key.startsWith(`${now.name}/`)) this.changed(key);
        },
        onGone: () => undefined,
        onFailed: (error) => onFailed('namespaces', error),
      },
    );
  }

  start(): void {
    this.#leading = true;
    this.#scope = null;
    if (this.#context.answers) this.#namespaces.start();
    for (const key of this.#context.known.keys) this.changed(key);
  }

  stop(): void {
    this.#leading = false;
    this.#namespaces.stop();
    this.#queue.clear();
    this.#written.clear();
    this.#unasked.clear();
  }

  /** Told of all locks, kept or not. */
  changed(key: string): void {
    if (this.#leading) this.#queue.changed(this.#scope === null ? CONFIGURATION : key);
  }

  gone(key: string): void {
    this.#written.delete(key);
    this.#unasked.delete(key);
    this.#queue.forget(key);
  }

  /** All locks are looked at anew when it has changed; gives the milliseconds until it is read again. */
  async #readScope(): Promise<number> {
    const { api, webhookConfiguration, answers, known, onFailed } = this.#context;
    try {
      const scope = await readScope(api, webhookConfiguration, 'locks', answers ? undefined : []);
      if (!isDeepStrictEqual(scope, this.#scope)) {
        this.#scope = scope;
        for (const key of known.keys) this.changed(key);
      }
    } catch (error) {
      onFailed(
        webhookConfiguration,
        reportable(error, 'the webhook configuration could not be read'),
      );
    }
    const isLacking = this.#scope?.webhooks.length === 0 || this.#unasked.size > 0;
    return isLacking && answers ? MISSING_MS : REFRESH_MS;
  }

  /** Gives the milliseconds until the next look; never rejects. */
  async #refresh(key: string): Promise<number> {
    if (this.#scope === null) return REFRESH_MS;
    const [namespace = '', name = ''] = key.split('/');
    const { api, mayWrite } = this.#context;
    try {
      const object = await api.get(locksIn(namespace), name, API_MS);
      if (object === null || !this.#leading) return REFRESH_MS;
      const lock = decodeLock(object);
      const findings = await this.#findings(lock, this.#scope);
      const sinceWrittenMs = performance.now() - (this.#written.get(key) ?? -Infinity);
      const mayAgeMs = renewAfterMs(this.#context.known.keys.length, sinceWrittenMs);
      const next = withStatus(object, lockStatusOf(findings), mayAgeMs);
      if (next !== null && mayWrite()) {
        await api.replace(locksIn(namespace), next, { subresource: 'status', withinMs: API_MS });
        this.#written.set(key, performance.now());
      }
      return Math.min(REFRESH_MS, untilItsEnd(lock));
    } catch (error) {
      return this.#failed(key, reportable(error, 'the status of a lock could not be kept'));
    }
  }

  #waitsForRules(key: string, isWaiting: boolean): void {
    if (!isWaiting) this.#unasked.delete(key);
    else if (!this.#unasked.has(key)) {
      this.#unasked.add(key);
      this.#queue.changed(CONFIGURATION);
    }
  }

  #failed(key: string, failure: ApiError): number {
    // Another replica counted a denial meanwhile.
    if (failure.code === 'conflict') return CONFLICT_MS;
    if (failure.code !== 'not-found') this.#context.onFailed(key, failure);
    return REFRESH_MS;
  }

  async #findings(object: LockObject, scope: Scope): Promise<LockFindings> {
    const { api } = this.#context;
    const { lock } = object;
    if (lock === null) {
      const nothing = { matched: 0, unknown: [], uncounted: [], notHeld: null };
      return { lock: object, ...nothing };
    }
    const [counted, namespace] = await Promise.all([
      this.#counting.count(lock, (resource) => isCovered(scope, lock, resource)),
      api.get(NAMESPACES, lock.namespace, API_MS),
    ]);
    const held = whyNotHeld(scope, lock, namespace?.metadata.labels ?? {});
    this.#waitsForRules(keyOf(lock), held?.reason === 'ResourceNotAsked');
    return { lock: object, ...counted, notHeld: held };
  }
}

function labelsOf({ metadata: { name, labels = {} } }: KubernetesObject): NamespaceLabels {
  return { name, labels };
}

/** null: it would say nothing new. What another version shows besides stays. */
function withStatus(
  object: KubernetesObject,
  status: LockStatus,
  mayAgeMs: number,
): KubernetesObject | null {
  const { lastCheckTime: checked, ...before } = decodeLock(object).status;
  if (isDeepStrictEqual(before, status) && !isOld(checked, Date.now(), mayAgeMs)) return null;
  const { reason: _reason, ...rest } = recordOf(object['status']);
  const lastCheckTime = new Date().toISOString();
  return { ...object, status: { ...rest, ...status, lastCheckTime } };
}

function untilItsEnd({ lock }: LockObject): number {
  const leftMs = (lock?.untilMs ?? Infinity) - Date.now();
  return leftMs > 0 ? leftMs : Infinity;
}
