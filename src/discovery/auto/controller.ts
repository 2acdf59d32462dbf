import { toApiError } from '../../kubernetes/api/api.ts';
import { WorkQueue } from '../../concurrency/work-queue.ts';
import type { IsBusy } from '../../concurrency/yield.ts';
import { WarningThrottle } from '../../telemetry/warnings.ts';
import { Backoff } from './backoff.ts';
import { buildFindingEvent, isUnprotected, type Finding } from './findings.ts';
import { LabelBackoff } from './label-backoff.ts';
import { QuorumPolicy } from './quorum-policy.ts';
import { reconcile, type ReconcileContext } from './reconcile.ts';
import { watchTriggers } from './triggers.ts';

interface ControllerContext extends Omit<ReconcileContext, 'backoff' | 'labelBackoff' | 'quorumPolicy'> {
  readonly isBusy?: IsBusy | undefined;
}

const TIMING = { debounceMs: 500, minIntervalMs: 2_000, concurrency: 4 };
/**
 * Secrets, ConfigMaps, quotas, member lists and operators' pods are not watched, so an etcd that waits for one of them
 * is retried with a backoff that starts at this delay.
 */
const FIRST_RETRY_MS = 5_000;
const RESYNC_MS = 600_000;
/**
 * The Event of an unprotected etcd is repeated at the first reconcile after this time, because `etcd-guard status`
 * reads it, and Events expire after an hour.
 */
const REPUBLISH_MS = 900_000;
/** A finding with one of these reasons changes only when a watched object does, so it needs no retry. */
const NO_RETRY_REASONS: ReadonlySet<Finding['reason']> = new Set([
  'AutoProtected',
  'NotReplaced',
  'ScaledToZeroOrPaused',
  'EtcdDeleted',
  'OptedOut',
  'Pending',
]);

/**
 * Reconciles every namespace that has an etcd, four at a time, to give each etcd an EtcdGuard. Runs from construction
 * until `stop`, on the replica that holds the leader election Lease.
 */
export class AutoProtectController {
  readonly #context: ReconcileContext;
  readonly #warnings: WarningThrottle;
  readonly #queue: WorkQueue;
  readonly #triggers: { stop(): void };
  /** The findings of the last reconcile, by namespace. */
  readonly #findings = new Map<string, readonly Finding[]>();
  /** When the last Event of each etcd was recorded, by uid, as a `performance.now()` value. */
  readonly #recordedAt = new Map<string, number>();
  /** The delay of the next retry, by namespace. */
  readonly #retryMs = new Map<string, number>();

  constructor(context: ControllerContext) {
    this.#context = {
      ...context,
      backoff: new Backoff(),
      labelBackoff: new LabelBackoff(),
      quorumPolicy: new QuorumPolicy(),
    };
    this.#queue = new WorkQueue((namespace) => this.#reconcileNamespace(namespace), TIMING, context.isBusy);
    this.#warnings = new WarningThrottle(context.log);
    this.#triggers = watchTriggers(
      context.api,
      (namespace) => {
        this.#retryMs.delete(namespace);
        this.#queue.markChanged(namespace);
      },
      (error) => this.#logFailure(error),
    );
  }

  /** The state of each etcd after its last reconcile. */
  get findings(): readonly Finding[] {
    return [...this.#findings.values()].flat();
  }

  stop(): void {
    this.#triggers.stop();
    this.#queue.clear();
  }

  /** Reconciles a namespace, and returns the delay until its next reconcile. */
  async #reconcileNamespace(namespace: string): Promise<number> {
    const retryMs = this.#retryMs.get(namespace) ?? FIRST_RETRY_MS;
    this.#retryMs.set(namespace, Math.min(2 * retryMs, RESYNC_MS));
    try {
      const { findings, lacksLabel, labelError } = await reconcile(namespace, this.#context);
      this.#recordFindings(namespace, findings);
      for (const { error } of findings) if (error !== undefined) this.#logFailure(error);
      if (labelError !== undefined) this.#logFailure(labelError);
      // The label was refused, or has been removed again since it was set.
      const labelDelayMs = lacksLabel ? this.#context.labelBackoff.getRemainingMs(namespace) : Infinity;
      // Drop a namespace without etcds from the queue, unless it changed during this reconcile. Such a change has
      // already removed its entry from `#retryMs`, so `delete` returns false.
      const isDone = findings.length === 0 && labelDelayMs === Infinity;
      if (isDone && this.#retryMs.delete(namespace)) this.#queue.forget(namespace);
      return Math.min(
        RESYNC_MS,
        labelDelayMs,
        ...findings.map((finding) => this.#getRequeueDelayMs(finding, retryMs)),
        // Also reconcile when an etcd has had fewer than three voters for long enough to get `policy.quorum: Warn`.
        ...findings.map(({ involvedObject }) => this.#context.quorumPolicy.getRemainingMs(involvedObject.uid ?? '')),
      );
    } catch (error) {
      this.#logFailure(error);
      return retryMs;
    }
  }

  #getRequeueDelayMs({ reason, involvedObject, error, hasNoLeader, access }: Finding, retryMs: number): number {
    if (reason === 'GuardDeleted') return this.#context.backoff.getRemainingMs(involvedObject.uid ?? '');
    // While the metrics are in use, a retry may find credentials.
    const mayChange = error !== undefined || hasNoLeader === true || access === 'metrics';
    return NO_RETRY_REASONS.has(reason) && !mayChange ? RESYNC_MS : retryMs;
  }

  /** Stores the findings of a namespace, and records an Event for each etcd whose Event is new or due again. */
  #recordFindings(namespace: string, findings: readonly Finding[]): void {
    const previousFindings = new Map(this.#findings.get(namespace)?.map((old) => [old.involvedObject.uid, old]));
    for (const finding of findings) {
      const { involvedObject } = finding;
      const newEvent = buildFindingEvent(finding);
      if (newEvent !== null && this.#isEventDue(finding, previousFindings.get(involvedObject.uid))) {
        this.#context.recordEvent(newEvent);
        this.#recordedAt.set(involvedObject.uid ?? '', performance.now());
      }
      previousFindings.delete(involvedObject.uid);
    }
    for (const uid of previousFindings.keys()) this.#forgetEtcd(uid ?? '');
    if (findings.length === 0) this.#findings.delete(namespace);
    else this.#findings.set(namespace, findings);
  }

  #isEventDue({ reason, involvedObject, keepsOnlyData, access }: Finding, previous: Finding | undefined): boolean {
    if (previous === undefined || buildFindingEvent(previous)?.reason !== reason) return true;
    if (isUnprotected(reason) && (previous.keepsOnlyData !== keepsOnlyData || previous.access !== access)) return true;
    const recordedAt = this.#recordedAt.get(involvedObject.uid ?? '') ?? -Infinity;
    return isUnprotected(reason) && performance.now() - recordedAt >= REPUBLISH_MS;
  }

  #forgetEtcd(uid: string): void {
    this.#recordedAt.delete(uid);
    this.#context.backoff.forget(uid);
    this.#context.quorumPolicy.forget(uid);
  }

  #logFailure(cause: unknown): void {
    const error = toApiError(cause, 'a namespace could not be reconciled');
    // The write conflicted with another writer. The next reconcile reads the new state.
    if (error.code === 'conflict' || error.code === 'exists') return;
    this.#warnings.warn('auto-protect', 'auto-protect is held up, and tries again', error);
  }
}
