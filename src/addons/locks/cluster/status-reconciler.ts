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
import { readScope, type NamespaceLabels, type Scope } from '../../../cluster/guards/protection.ts';
import { WorkQueue, type QueueTiming } from '../../../sharing/work-queue.ts';
import { isOld, renewAfterMs } from '../../../status/intervals.ts';
import type { AddOnContext } from '../../../serve/add-on.ts';
import { Warnings } from '../../../telemetry/warnings.ts';
import { API_MS } from '../../../cluster/guards/cluster-reader.ts';
import { LockCounting } from './counting.ts';
import { decodeLock, keyOf, locksIn, type LockObject, type LockStatus } from './resource.ts';
import { isCovered, lockStatusOf, whyNotHeld, type LockFindings } from './status.ts';
import { NAMESPACES } from '../../../cluster/api/resources.ts';

/** What keeping the status of locks needs from outside. */
interface LockStatusContext extends Pick<AddOnContext, 'mayWrite' | 'log'> {
  readonly api: KubernetesApi;
  readonly discovery: ResourceDiscovery;
  /** Name of the ValidatingWebhookConfiguration that has the API server ask about changes. */
  readonly webhookConfiguration: string;
  /** Whether this program answers it. If not, and if it may not be read either, there is none. */
  readonly answers: boolean;
}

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
  readonly #warnings: Warnings;
  readonly #locks: Informer<LockObject>;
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
    const { api, log, answers } = context;
    this.#context = context;
    this.#warnings = new Warnings(log);
    this.#locks = new Informer(
      api,
      { resource: locksIn(null), read: decodeLock },
      {
        onChanged: (now, before) => {
          const isSame = before?.uid === now.uid && before.generation === now.generation;
          if (!isSame || before.terminating !== now.terminating) this.#changed([now]);
        },
        onGone: (lock) => this.#gone(keyOf(lock)),
        onFailed: (error) => {
          // Without their definition there are none, and rights of an earlier version know none.
          if (!answers && (error.code === 'not-found' || error.code === 'forbidden')) return;
          this.#warnings.warn('ExclusiveLocks', "can't follow the ExclusiveLocks", error);
        },
      },
    );
    this.#counting = new LockCounting(context);
    this.#namespaces = new Informer(
      api,
      { resource: NAMESPACES, options: { metadataOnly: true }, read: labelsOf },
      {
        onChanged: (now, before) => {
          if (before === null || isDeepStrictEqual(now, before)) return;
          this.#changed(this.#locks.in(now.name));
        },
        onGone: () => undefined,
        onFailed: (error) => this.#warn('namespaces', error),
      },
    );
  }

  start(): void {
    this.#leading = true;
    this.#scope = null;
    if (this.#context.answers) this.#namespaces.start();
    this.#locks.start();
    this.#changed(this.#locks.all);
  }

  stop(): void {
    this.#leading = false;
    this.#locks.stop();
    this.#namespaces.stop();
    this.#queue.clear();
    this.#written.clear();
    this.#unasked.clear();
  }

  #changed(locks: readonly LockObject[]): void {
    if (!this.#leading) return;
    for (const lock of locks)
      this.#queue.changed(this.#scope === null ? CONFIGURATION : keyOf(lock));
  }

  #warn(about: string, error: ApiError): void {
    this.#warnings.warn(about, "can't keep the status of locks", error);
  }

  #gone(key: string): void {
    this.#written.delete(key);
    this.#unasked.delete(key);
    this.#queue.forget(key);
  }

  /** All locks are looked at anew when it has changed; gives the milliseconds until it is read again. */
  async #readScope(): Promise<number> {
    const { api, webhookConfiguration, answers } = this.#context;
    try {
      const scope = await readScope(api, webhookConfiguration, 'locks', answers ? undefined : []);
      if (!isDeepStrictEqual(scope, this.#scope)) {
        this.#scope = scope;
        this.#changed(this.#locks.all);
      }
    } catch (error) {
      this.#warn(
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
      const mayAgeMs = renewAfterMs(this.#locks.count, sinceWrittenMs);
      const next = withStatus(object, lock, lockStatusOf(findings), mayAgeMs);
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
    if (failure.code !== 'not-found') this.#warn(key, failure);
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

/** Gives the object to write; null: it would say nothing new. What another version shows besides stays. */
function withStatus(
  object: KubernetesObject,
  lock: LockObject,
  status: LockStatus,
  mayAgeMs: number,
): KubernetesObject | null {
  const { lastCheckTime: checked, ...before } = lock.status;
  if (isDeepStrictEqual(before, status) && !isOld(checked, Date.now(), mayAgeMs)) return null;
  const { reason: _reason, ...rest } = recordOf(object['status']);
  const lastCheckTime = new Date().toISOString();
  return { ...object, status: { ...rest, ...status, lastCheckTime } };
}

function untilItsEnd({ lock }: LockObject): number {
  const leftMs = (lock?.untilMs ?? Infinity) - Date.now();
  return leftMs > 0 ? leftMs : Infinity;
}
