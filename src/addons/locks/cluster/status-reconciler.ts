import { isDeepStrictEqual } from 'node:util';
import {
  reportable,
  type ApiError,
  type KubernetesApi,
  type KubernetesObject,
  API_MS,
} from '../../../cluster/api/api.ts';
import type { ResourceDiscovery } from '../../../cluster/api/discovery.ts';
import { Informer } from '../../../cluster/api/informer.ts';
import { guardKey, guardOf } from '../../../cluster/guards/guard-name.ts';
import { readScope, type NamespaceLabels } from '../../../cluster/guards/protection.ts';
import { WorkQueue, type QueueTiming } from '../../../sharing/work-queue.ts';
import { isOld, renewAfterMs } from '../../../status/intervals.ts';
import type { AddOnContext } from '../../../serve/add-on.ts';
import { watchRegistrations } from '../../../serve/certificates/registration-watch.ts';
import type { Registration } from '../../../serve/certificates/context.ts';
import { Warnings } from '../../../telemetry/warnings.ts';
import { LockCounting } from './counting.ts';
import { decodeLock, getRawStatus, locksIn, type LockObject, type LockStatus } from './resource.ts';
import { isCovered, lockStatusOf, whyNotHeld, type LockFindings } from './status.ts';
import { NAMESPACES } from '../../../cluster/api/resources.ts';

/** The dependencies of the status reconciler. */
interface LockStatusContext extends Pick<AddOnContext, 'mayWrite' | 'log'> {
  readonly api: KubernetesApi;
  readonly discovery: ResourceDiscovery;
  /** The webhook configuration that sends changes to this webhook. */
  readonly registration: Registration;
  /**
   * True if this process serves that webhook. If false, a configuration that it may not read counts
   * as absent.
   */
  readonly answers: boolean;
}

const REFRESH_MS = 30_000;
const CONFLICT_MS = 1_000;
/** A reconcile lists many objects, so run few at a time and limit the rate for each lock. */
const TIMING: QueueTiming = { settleMs: 100, spacingMs: 2_000, concurrency: 2 };

/** Updates the status of each lock while this replica holds the Lease. */
export class LockStatusReconciler {
  readonly #context: LockStatusContext;
  readonly #warnings: Warnings;
  readonly #locks: Informer<LockObject>;
  readonly #counting: LockCounting;
  readonly #queue = new WorkQueue((key) => this.#refresh(key), TIMING);
  /** When this reconciler last wrote each lock's status, on the monotonic clock. */
  readonly #written = new Map<string, number>();
  /** Namespaces are watched for their labels, which decide where locks are enforced. */
  readonly #namespaces: Informer<NamespaceLabels>;
  #configurationWatch: { stop(): void } | null = null;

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
        onGone: (lock) => {
          this.#written.delete(guardKey(lock));
          this.#queue.forget(guardKey(lock));
        },
        onFailed: (error) => {
          // Expected without the component: the CRD may be absent, and RBAC from earlier versions
          // omits locks.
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
    const { api, registration, answers } = this.#context;
    const onChanged = (): void => this.#changed(this.#locks.all);
    this.#locks.start();
    // Queue the locks that are still cached from an earlier term as leader.
    onChanged();
    if (!answers) return;
    this.#namespaces.start();
    const events = { onChanged, monotonicMs: () => performance.now() };
    this.#configurationWatch = watchRegistrations(api, [registration], events);
  }

  stop(): void {
    this.#locks.stop();
    this.#namespaces.stop();
    this.#configurationWatch?.stop();
    this.#queue.clear();
    this.#written.clear();
  }

  #changed(locks: readonly LockObject[]): void {
    for (const lock of locks) this.#queue.changed(guardKey(lock));
  }

  #warn(about: string, error: ApiError): void {
    this.#warnings.warn(about, "can't keep the status of locks", error);
  }

  /**
   * Reconciles one lock and returns the delay in milliseconds until the next reconcile. Never
   * rejects.
   */
  async #refresh(key: string): Promise<number> {
    const { namespace, name } = guardOf(key);
    const { api, mayWrite } = this.#context;
    try {
      const object = await api.get(locksIn(namespace), name, API_MS);
      if (object === null) return REFRESH_MS;
      const lock = decodeLock(object);
      const findings = await this.#findings(lock);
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

  #failed(key: string, failure: ApiError): number {
    // Another replica recorded a denial in the meantime.
    if (failure.code === 'conflict') return CONFLICT_MS;
    if (failure.code !== 'not-found') this.#warn(key, failure);
    return REFRESH_MS;
  }

  async #findings(object: LockObject): Promise<LockFindings> {
    const { api, registration, answers } = this.#context;
    const { lock } = object;
    if (lock === null) {
      return { lock: object, matched: 0, unknown: [], uncounted: [], notHeld: null };
    }
    const [scope, namespace] = await Promise.all([
      readScope(api, registration.name, 'locks', answers ? undefined : []),
      api.get(NAMESPACES, lock.namespace, API_MS),
    ]);
    const counted = await this.#counting.count(lock, (name) => isCovered(scope, lock, name));
    const notHeld = whyNotHeld(scope, lock, namespace?.metadata.labels ?? {});
    return { lock: object, ...counted, notHeld };
  }
}

function labelsOf({ metadata: { name, labels = {} } }: KubernetesObject): NamespaceLabels {
  return { name, labels };
}

/**
 * Returns the object with the new status, or null if no write is needed. Keeps status fields that
 * other versions wrote.
 */
function withStatus(
  object: KubernetesObject,
  lock: LockObject,
  status: LockStatus,
  mayAgeMs: number,
): KubernetesObject | null {
  const { lastCheckTime: checked, ...before } = lock.status;
  if (isDeepStrictEqual(before, status) && !isOld(checked, Date.now(), mayAgeMs)) return null;
  const { reason: _reason, ...rest } = getRawStatus(object);
  const lastCheckTime = new Date().toISOString();
  return { ...object, status: { ...rest, ...status, lastCheckTime } };
}

function untilItsEnd({ lock }: LockObject): number {
  const leftMs = (lock?.untilMs ?? Infinity) - Date.now();
  return leftMs > 0 ? leftMs : Infinity;
}
