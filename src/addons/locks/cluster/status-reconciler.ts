import { isDeepStrictEqual } from 'node:util';
import {
  toApiError,
  type ApiError,
  type KubernetesApi,
  type KubernetesObject,
  API_TIMEOUT_MS,
} from '../../../kubernetes/api/api.ts';
import type { ResourceDiscovery } from '../../../kubernetes/api/discovery.ts';
import { Informer } from '../../../kubernetes/api/informer.ts';
import { toObjectKey, parseObjectKey } from '../../../kubernetes/guards/names.ts';
import { readWebhookScope, type NamespaceLabels } from '../../../kubernetes/guards/protection.ts';
import { WorkQueue, type QueueTiming } from '../../../concurrency/work-queue.ts';
import { needsStatusRefresh, getStatusMaxAgeMs } from '../../../status/intervals.ts';
import type { AddOnContext } from '../../../serve/add-on.ts';
import { watchWebhookConfigurations } from '../../../serve/certificates/configuration-watch.ts';
import type { WebhookConfigurationRef } from '../../../serve/certificates/context.ts';
import { WarningThrottle } from '../../../telemetry/warnings.ts';
import { MatchCounter } from './match-counter.ts';
import { parseLock, getRawStatus, getLockResource, type ParsedLock, type LockStatus } from './resource.ts';
import { isCoveredByWebhook, buildLockStatus, findEnforcementGap, type LockFindings } from './status.ts';
import { NAMESPACES } from '../../../kubernetes/api/resources.ts';

/** The dependencies of the status reconciler. */
interface LockStatusContext extends Pick<AddOnContext, 'mode' | 'mayWrite' | 'isBusy' | 'log'> {
  readonly api: KubernetesApi;
  readonly discovery: ResourceDiscovery;
  /** The ValidatingWebhookConfiguration of the webhook that enforces locks. */
  readonly configurationRef: WebhookConfigurationRef;
  /**
   * True if this process serves the lock webhook (--exclusive-locks). If false, a webhook configuration that etcd-guard
   * is forbidden to read counts as absent.
   */
  readonly isEnabled: boolean;
}

const REFRESH_MS = 30_000;
const CONFLICT_RETRY_MS = 1_000;
/** A reconcile lists many objects, so run few reconciles at a time and limit the rate for each lock. */
const TIMING: QueueTiming = { debounceMs: 100, minIntervalMs: 2_000, concurrency: 2 };

/** Updates the status of each ExclusiveLock while this replica holds etcd-guard's leader election Lease. */
export class LockStatusReconciler {
  readonly #context: LockStatusContext;
  readonly #warnings: WarningThrottle;
  readonly #locks: Informer<ParsedLock>;
  readonly #counter: MatchCounter;
  readonly #queue: WorkQueue;
  /** Namespaces are watched for their labels, which decide where locks are enforced. */
  readonly #namespaces: Informer<NamespaceLabels>;
  #configurationWatch: { stop(): void } | null = null;

  constructor(context: LockStatusContext) {
    const { api, log, isEnabled } = context;
    this.#context = context;
    this.#queue = new WorkQueue((key) => this.#reconcile(key), TIMING, context.isBusy);
    this.#warnings = new WarningThrottle(log);
    this.#locks = new Informer(
      api,
      { resource: getLockResource(null), convert: parseLock },
      {
        onChanged: (current, before) => {
          const isSame = before?.uid === current.uid && before.generation === current.generation;
          if (!isSame || before.terminating !== current.terminating) this.#enqueue([current]);
        },
        onDeleted: (deleted) => this.#queue.forget(toObjectKey(deleted)),
        onFailed: (error) => {
          // While locks are disabled, the CRD may be absent.
          if (!isEnabled && error.code === 'not-found') return;
          this.#warnings.warn('ExclusiveLocks', "can't follow the ExclusiveLocks", error);
        },
      },
    );
    this.#counter = new MatchCounter(context);
    this.#namespaces = new Informer(
      api,
      { resource: NAMESPACES, options: { metadataOnly: true }, convert: toNamespaceLabels },
      {
        onChanged: (current, before) => {
          if (before === null || isDeepStrictEqual(current, before)) return;
          this.#enqueue(this.#locks.listInNamespace(current.name));
        },
        onDeleted: () => undefined,
        onFailed: (error) => this.#warn('namespaces', error),
      },
    );
  }

  start(): void {
    const { api, configurationRef, isEnabled } = this.#context;
    const onChanged = (): void => this.#enqueue(this.#locks.all);
    this.#locks.start();
    // Queue the locks that are still cached from when this replica last held the Lease.
    onChanged();
    if (!isEnabled) return;
    this.#namespaces.start();
    const events = { onChanged, monotonicMs: () => performance.now() };
    this.#configurationWatch = watchWebhookConfigurations(api, [configurationRef], events);
  }

  stop(): void {
    this.#locks.stop();
    this.#namespaces.stop();
    this.#configurationWatch?.stop();
    this.#queue.clear();
  }

  #enqueue(parsedLocks: readonly ParsedLock[]): void {
    for (const parsedLock of parsedLocks) this.#queue.markChanged(toObjectKey(parsedLock));
  }

  #warn(subject: string, error: ApiError): void {
    this.#warnings.warn(subject, "can't keep the status of locks", error);
  }

  /**
   * Reconciles one lock and returns the delay in milliseconds until the next reconcile. Never
   * rejects.
   */
  async #reconcile(key: string): Promise<number> {
    const { namespace, name } = parseObjectKey(key);
    const { api, mode, mayWrite } = this.#context;
    try {
      const object = await api.get(getLockResource(namespace), name, API_TIMEOUT_MS);
      if (object === null) return REFRESH_MS;
      const parsedLock = parseLock(object);
      const findings = await this.#gatherFindings(parsedLock);
      const maxAgeMs = getStatusMaxAgeMs(this.#locks.count);
      const next = buildStatusUpdate(object, parsedLock, buildLockStatus(findings, mode), maxAgeMs);
      if (next !== null && mayWrite()) {
        await api.replace(getLockResource(namespace), next, {
          subresource: 'status',
          timeoutMs: API_TIMEOUT_MS,
        });
      }
      return Math.min(REFRESH_MS, getMsUntilExpiry(parsedLock));
    } catch (error) {
      return this.#handleFailure(key, toApiError(error, 'the status of a lock could not be updated'));
    }
  }

  #handleFailure(key: string, failure: ApiError): number {
    // The lock changed in the meantime, usually because a replica recorded a denial in its status.
    if (failure.code === 'conflict') return CONFLICT_RETRY_MS;
    if (failure.code !== 'not-found') this.#warn(key, failure);
    return REFRESH_MS;
  }

  async #gatherFindings(parsedLock: ParsedLock): Promise<LockFindings> {
    const { api, configurationRef, isEnabled } = this.#context;
    const { enforceable } = parsedLock;
    // The spec is too invalid to have any effect.
    if (enforceable === null) {
      return {
        parsedLock,
        matched: 0,
        unknownResources: [],
        uncountedResources: [],
        enforcementGap: null,
      };
    }
    // If reading the configuration is forbidden, assume that it has the default webhook. While locks are disabled,
    // assume instead that it has no webhook.
    const [scope, namespace] = await Promise.all([
      readWebhookScope(api, configurationRef.name, 'locks', isEnabled ? undefined : []),
      api.get(NAMESPACES, enforceable.namespace, API_TIMEOUT_MS),
    ]);
    const matchCount = await this.#counter.count(enforceable, (name) => isCoveredByWebhook(scope, enforceable, name));
    const enforcementGap = findEnforcementGap(scope, enforceable, namespace?.metadata.labels ?? {});
    return { parsedLock, ...matchCount, enforcementGap };
  }
}

function toNamespaceLabels({ metadata: { name, labels = {} } }: KubernetesObject): NamespaceLabels {
  return { name, labels };
}

/**
 * Returns the object with the new status, or null if no write is needed. Keeps status fields that
 * other versions of etcd-guard wrote.
 */
function buildStatusUpdate(
  object: KubernetesObject,
  parsedLock: ParsedLock,
  status: LockStatus,
  maxAgeMs: number,
): KubernetesObject | null {
  const { lastCheckTime: checkedAt, ...before } = parsedLock.status;
  if (isDeepStrictEqual(before, status) && !needsStatusRefresh(checkedAt, Date.now(), maxAgeMs)) return null;
  // The new status omits `reason` if both Accepted and InForce are True. Drop the stored one, or it would stay.
  const { reason: _reason, ...rest } = getRawStatus(object);
  const lastCheckTime = new Date().toISOString();
  return { ...object, status: { ...rest, ...status, lastCheckTime } };
}

/** Returns the time until the lock expires, or Infinity if it never expires or has already expired. */
function getMsUntilExpiry({ enforceable }: ParsedLock): number {
  const remainingMs = (enforceable?.untilMs ?? Infinity) - Date.now();
  return remainingMs > 0 ? remainingMs : Infinity;
}
