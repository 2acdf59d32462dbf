import { isDeepStrictEqual } from 'node:util';
import { isDataOnly, withoutMetrics } from '../decision/etcd-access.ts';
import { createTimeBudget, OutOfTimeError } from '../webhook/admission/deadline.ts';
import { GuardSourceError } from '../webhook/admission/guard-source.ts';
import type { ClusterView } from '../decision/cluster-view.ts';
import type { Guard } from '../decision/situation.ts';
import { UNTIL_NEXT_POLL_MS } from '../etcd/types.ts';
import { toObjectKey, parseObjectKey, type NamespacedName } from '../kubernetes/guards/names.ts';
import { matchesLabels, mayOverlap } from '../kubernetes/guards/label-selector.ts';
import { onApiError, toApiError, type KubernetesObject, API_TIMEOUT_MS } from '../kubernetes/api/api.ts';
import type { ClusterReader, ResolvedGuard } from '../kubernetes/guards/cluster-reader.ts';
import { guardsIn } from '../kubernetes/guards/guard-resource.ts';
import type { GuardGauges } from '../telemetry/metrics.ts';
import { KubernetesSource } from '../kubernetes/guards/kubernetes-source.ts';
import type { ProtectionGap } from '../kubernetes/guards/protection.ts';
import { parseTrialRecord, type TrialRecord } from '../kubernetes/guards/trial-record.ts';
import type { RecordEvent } from '../webhook/admission/events.ts';
import type { Mode } from '../webhook/admission/mode.ts';
import { AccessChooser, type AccessChoice } from './access-choice.ts';
import { readUnprotectedClaims } from './deletion-protection.ts';
import { readMissedClaims } from './missed-names.ts';
import { buildGuardStatus, getStoredWorkloadConditions } from './guard-snapshot.ts';
import type { ClusterStatus, WorkloadConditions } from './cluster-status.ts';
import { readDeletedOwnerCondition } from './deleted-owners.ts';
import { RolloutMonitor } from './held-rollout.ts';
import { LeftoverClaimEvents } from './leftovers/claim-events.ts';
import { readLeftovers } from './leftovers/read.ts';
import { buildMetricsLostEvent } from './metrics-condition.ts';
import { readAuthenticatedCondition } from './missing-credentials.ts';
import { readServiceFoundCondition } from './missing-service.ts';
import { withMode } from './mode.ts';
import type { ReconcileHook, WriteContext } from './reconcile-hook.ts';
import { askMembers } from './observation.ts';
import type { RoundResult } from './cluster-status.ts';
import { WorkQueue, type QueueTiming } from '../concurrency/work-queue.ts';
import type { IsBusy } from '../concurrency/yield.ts';
import { buildStatusWrite } from './status-write.ts';
import { PasswordChecker } from './password-check.ts';
import { NodeCache } from './placement.ts';
import { PodWatches, type CachedPod, countUnguardedPods } from './pod-watches.ts';
import { ProtectedNamespaces } from './protected-namespaces.ts';
import { syncRoleLabels, removeStaleRoleLabels } from './role-labels.ts';
import { advanceTrial } from './trial/period.ts';
import { findUnreachablePortEvent } from './unreachable-port.ts';
import { readNextVolumeRecords } from './volume-updates.ts';
import { type CachedGuard, type WatchedGuards } from './watched-guards.ts';
import {
  getMaxSilenceMs,
  getStatusMaxAgeMs,
  type ReconcileSchedule,
  MIN_RECONCILE_INTERVAL_MS,
  getReconcileDelayMs,
  getIdleIntervalMs,
} from './intervals.ts';

export interface ClusterMetrics extends Omit<GuardGauges, keyof NamespacedName> {
  /** Null if the guard does not ask etcd, because its metrics must not say that there is no leader. */
  readonly view: ClusterView | null;
  /** The last known number of voters, or null if it was never known. */
  readonly voters: number | null;
}

interface ReconcilerContext extends WriteContext {
  readonly reader: ClusterReader;
  readonly guards: WatchedGuards;
  /** Reads the minor version of Kubernetes. */
  readonly readMinorVersion: () => Promise<number>;
  /** The name of etcd-guard's ValidatingWebhookConfiguration. */
  readonly webhookConfiguration: string;
  readonly mode: Mode;
  /** True if pods are labelled with their member's role. */
  readonly roleLabels: boolean;
  /** True if the injection component is installed. */
  readonly isInjectionInstalled: boolean;
  readonly isBusy?: IsBusy | undefined;
  readonly hooks: readonly ReconcileHook[];
  readonly recordEvent: RecordEvent;
  readonly onObserved: (guard: NamespacedName, metrics: ClusterMetrics) => void;
}

/** The state kept for a guard between reconciles. */
interface GuardState extends ReconcileSchedule {
  /** A summary of the last view of the cluster. */
  lastViewSummary?: string;
  /** The number of the guard's pods for which the API server does not call the webhook. */
  unprotectedPodCount: number;
  /** Resolves to the resourceVersion from this replica's last write, or null if there is none. */
  lastWrittenVersion: Promise<string | null>;
  writtenAt: number;
  /** Null in audit mode, in which etcd-guard holds up no rollout. */
  readonly rollouts: RolloutMonitor | null;
  readonly access: AccessChooser;
  readonly password: PasswordChecker;
  readonly leftoverEvents: LeftoverClaimEvents;
}

/** The EtcdGuard is reconciled every second until the time in this annotation. */
const WATCH_UNTIL_ANNOTATION = 'etcd-guard.io/watch-until';
/**
 * The minimum time between writes that change only messages. An unreachable member's error may
 * differ on every reconcile.
 */
const MESSAGE_UPDATE_INTERVAL_MS = 30_000;
/** The timeout for all reads of one reconcile together. */
const RECONCILE_TIMEOUT_MS = 10_000;
const LABEL_CLEANUP_DELAY_MS = 1_000;
/** The reconcile interval while a hook has pending work, unless the rate limit makes it longer. */
const PENDING_HOOK_INTERVAL_MS = 3_000;

/**
 * Reviews write their reservations to the status too, and a concurrent status write makes their compare-and-swap fail.
 * The reconciler therefore writes a guard's status at most once a second, and waits briefly after a change, because
 * another reservation may follow.
 */
const QUEUE_TIMING: QueueTiming = { debounceMs: 100, minIntervalMs: 1_000, concurrency: 8 };

/** Keeps the status of every EtcdGuard up to date while this replica holds the Lease. */
export class StatusReconciler {
  readonly #context: ReconcilerContext;
  readonly #queue: WorkQueue;
  readonly #pods: PodWatches;
  readonly #nodes: NodeCache;
  readonly #namespaces: ProtectedNamespaces;
  /** The state of every guard, by key. Empty unless this replica holds the Lease. */
  readonly #states = new Map<string, GuardState>();
  readonly #startedAtMs = Date.now();
  #labelCleanupTimer: NodeJS.Timeout | undefined;
  #holdsLease = false;

  constructor(context: ReconcilerContext) {
    const { api, onFailed, webhookConfiguration } = context;
    this.#context = context;
    this.#queue = new WorkQueue((key) => this.#reconcile(key), QUEUE_TIMING, context.isBusy);
    this.#nodes = new NodeCache(context.reader.api);
    this.#pods = new PodWatches(api, {
      onChanged: (pod) => this.#onPodChanged(pod),
      onFailed: (error) => onFailed('pods', error),
    });
    this.#namespaces = new ProtectedNamespaces(api, webhookConfiguration, {
      onChanged: (namespace) => this.#onNamespaceChanged(namespace),
      onFailed: (error) => onFailed('namespaces', error),
    });
  }

  start(): void {
    this.#holdsLease = true;
    this.#namespaces.start();
    this.#pods.start();
    for (const namespace of this.#context.guards.namespaces) this.#syncPodWatches(namespace);
    for (const guard of this.#context.guards.all) this.#getOrCreateState(toObjectKey(guard));
    this.#onNamespaceChanged(null);
    this.#scheduleLabelCleanup();
  }

  stop(): void {
    this.#holdsLease = false;
    this.#queue.clear();
    this.#pods.stop();
    this.#namespaces.stop();
    this.#states.clear();
    for (const hook of this.#context.hooks) hook.clear();
    clearTimeout(this.#labelCleanupTimer);
  }

  /**
   * The number of unprotected pods in each protected namespace. Two kinds of pods count:
   * - running pods that look like etcd but have no guard;
   * - guarded pods that don't look like etcd. The API server deletes these without calling the webhook.
   */
  get unguardedPods(): ReadonlyMap<string, number> {
    const counts = new Map(countUnguardedPods(this.#context.guards, this.#pods, this.#namespaces));
    for (const [key, { unprotectedPodCount: count }] of this.#states) {
      const { namespace } = parseObjectKey(key);
      if (count > 0) counts.set(namespace, (counts.get(namespace) ?? 0) + count);
    }
    return counts;
  }

  /** Handles a change of a guard. Called on every replica; only the Lease holder acts. */
  onGuardChanged(guard: CachedGuard, oldGuard: CachedGuard | null): void {
    if (!this.#holdsLease) return;
    const key = toObjectKey(guard);
    if (oldGuard?.generation !== guard.generation || oldGuard.uid !== guard.uid) {
      this.#onSpecChanged(guard, oldGuard);
    } else if (mayOutdateAutoMadeGuards(guard, oldGuard)) {
      const autoMade = this.#context.guards.listInNamespace(guard.namespace).filter((other) => other.autoMade);
      for (const other of autoMade) this.#markChanged(toObjectKey(other));
    }
    // Ignore the event for our own write. It may arrive before the write's response.
    void this.#getOrCreateState(key).lastWrittenVersion.then(
      (writtenVersion) => writtenVersion === guard.resourceVersion || this.#markChanged(key),
    );
  }

  onGuardDeleted(guard: CachedGuard): void {
    const key = toObjectKey(guard);
    this.#queue.forget(key);
    this.#states.delete(key);
    for (const hook of this.#context.hooks) hook.forget(key);
    if (this.#holdsLease) this.#onSpecChanged(guard, null);
  }

  /**
   * Updates the pod watches, and queues the other guards that may select the same pods, because their status reports
   * any overlap with this guard.
   */
  #onSpecChanged(guard: CachedGuard, oldGuard: CachedGuard | null): void {
    this.#syncPodWatches(guard.namespace);
    const selectors = [guard, oldGuard].flatMap((version) => version?.selector ?? []);
    for (const other of this.#context.guards.listInNamespace(guard.namespace)) {
      const { selector } = other;
      if (other.name === guard.name || selector === null) continue;
      if (selectors.some((candidate) => mayOverlap(candidate, selector))) this.#markChanged(toObjectKey(other));
    }
    this.#scheduleLabelCleanup();
  }

  /** Queues a reconcile if a review saw the cluster differently than the last reconcile did. */
  onReviewed(guard: Guard, view: ClusterView): void {
    const key = toObjectKey(guard);
    if (this.#states.get(key)?.lastViewSummary !== summarizeView(view)) this.#markChanged(key);
  }

  #getOrCreateState(key: string): GuardState {
    const { reader, mode, readMinorVersion, recordEvent } = this.#context;
    const state = this.#states.get(key) ?? {
      changedAt: -Infinity,
      jitter: Math.random(),
      unprotectedPodCount: 0,
      lastWrittenVersion: Promise.resolve(null),
      writtenAt: -Infinity,
      access: new AccessChooser(reader),
      password: new PasswordChecker(),
      leftoverEvents: new LeftoverClaimEvents(recordEvent),
      rollouts:
        mode === 'audit'
          ? null
          : new RolloutMonitor({ readMinorVersion, source: new KubernetesSource(reader), recordEvent }),
    };
    this.#states.set(key, state);
    return state;
  }

  #markChanged(key: string): void {
    const state = this.#states.get(key);
    // The guard was deleted, or another replica holds the Lease.
    if (state === undefined) return;
    state.changedAt = performance.now();
    this.#queue.markChanged(key);
  }

  #syncPodWatches(namespace: string): void {
    const selectors = this.#context.guards.listInNamespace(namespace).map(({ selector }) => selector);
    this.#pods.syncNamespace(namespace, selectors);
  }

  /** Queues the guards of a namespace, or all guards if the namespace is null. */
  #onNamespaceChanged(namespace: string | null): void {
    if (!this.#holdsLease) return;
    const { guards } = this.#context;
    for (const guard of namespace === null ? guards.all : guards.listInNamespace(namespace)) {
      this.#queue.markChanged(toObjectKey(guard));
    }
  }

  #onPodChanged({ namespace, labels }: CachedPod): void {
    for (const guard of this.#context.guards.listInNamespace(namespace)) {
      const { selector } = guard;
      if (selector !== null && matchesLabels(selector, labels)) {
        this.#markChanged(toObjectKey(guard));
      }
    }
  }

  /**
   * Removes stale role labels after a delay, because a guard that is re-created is briefly absent.
   */
  #scheduleLabelCleanup(): void {
    if (!this.#context.roleLabels) return;
    clearTimeout(this.#labelCleanupTimer);
    this.#labelCleanupTimer = setTimeout(() => {
      const { guards } = this.#context;
      if (guards.hasSynced) void removeStaleRoleLabels(guards, this.#context);
    }, LABEL_CLEANUP_DELAY_MS);
    this.#labelCleanupTimer.unref();
  }

  /** Reconciles one guard and returns the delay until its next reconcile. Never rejects. */
  async #reconcile(key: string): Promise<number> {
    const { reader, onFailed } = this.#context;
    const { namespace, name } = parseObjectKey(key);
    const state = this.#getOrCreateState(key);
    // Without this wait, a guard in an unprotected namespace would be reported as accepted.
    await this.#namespaces.waitForSync();
    try {
      const object = await reader.api.get(guardsIn(namespace), name, API_TIMEOUT_MS);
      if (object !== null && this.#holdsLease) {
        await this.#observeAndWrite(key, object, state);
        return this.#getDelayMs(object, state);
      }
    } catch (error) {
      const failure = toApiError(error, 'its status could not be updated');
      // The guard was changed meanwhile, so the observation is outdated. Start again.
      if (failure.code === 'conflict') return MIN_RECONCILE_INTERVAL_MS;
      if (failure.code !== 'not-found') onFailed(key, failure);
    }
    return getIdleIntervalMs(this.#states.size);
  }

  /** Reads the guard's pods, asks etcd, and writes the result. */
  async #observeAndWrite(key: string, object: KubernetesObject, state: GuardState): Promise<void> {
    const { reader, guards, isInjectionInstalled, mode, onObserved } = this.#context;
    const stored = await reader.resolve(object, createTimeBudget(RECONCILE_TIMEOUT_MS, API_TIMEOUT_MS));
    // The etcd client is always tried first, so that it takes over from the metrics as soon as it works.
    const withClient = reader.withAccess(stored, { access: withoutMetrics(stored.cluster.guard.access) });
    // Leave the etcd connections open if the next reconcile comes soon.
    const keepOpenMs = this.#getDelayMs(object, state) < UNTIL_NEXT_POLL_MS ? UNTIL_NEXT_POLL_MS : 0;
    const pods = stored.snapshot?.livePods ?? [];
    const protection = this.#namespaces.findProtection(stored.cluster.guard.namespace, pods);
    const { protectionGap } = protection;
    const clientRound = askMembers(withClient.cluster, RECONCILE_TIMEOUT_MS, { keepOpenMs });
    const pendingChoice = clientRound.then((round) =>
      state.access.choose({ resolved: withClient, round }, { keepOpenMs }),
    );
    const [choice, workload, Authenticated, nodes, unprotectedClaims, missedClaims, leftovers] = await Promise.all([
      pendingChoice,
      this.#readWorkloadConditions(stored, protectionGap, state, clientRound),
      readAuthenticatedCondition(withClient, pendingChoice, state.password, { keepOpenMs }),
      this.#nodes.read(pods),
      readUnprotectedClaims(stored, protection),
      readMissedClaims(stored),
      readLeftovers(stored, { writesStatus: true }),
    ]);
    const { resolved, round: roundResult } = choice;
    const { guard, failure } = resolved.cluster;
    // Stop if the guard was deleted meanwhile. Going on would recreate its metrics.
    if (this.#states.get(key) !== state) return;
    const status = buildGuardStatus(
      {
        ...resolved,
        namespaceGuards: guards.listInNamespace(guard.namespace),
        ...protection,
        isInjectionInstalled,
        nodes,
        unprotectedClaims,
        missedClaims,
        leftovers,
      },
      failure === undefined ? roundResult : null,
      new Date().toISOString(),
      { ...workload, Authenticated, MetricsReachable: choice.condition },
    );
    state.lastViewSummary = summarizeView(roundResult.view);
    state.unprotectedPodCount = guard.suspended === true ? 0 : (protectionGap?.pods?.length ?? 0);
    onObserved(guard, toClusterMetrics(resolved, roundResult.view, status));
    const trial = this.#advanceTrial(resolved, status.lastCheckTime, protectionGap);
    await this.#writeStatus(choice, { status: withMode(status, mode), trial }, state);
    this.#reportEndOfMetrics(choice);
    this.#reportUnreachablePort(choice);
    state.leftoverEvents.update(resolved.cluster, leftovers.claims);
    await this.#writeToPods(resolved, roundResult, state);
  }

  #reportEndOfMetrics({ resolved, hasLostMetrics }: AccessChoice): void {
    if (hasLostMetrics) this.#context.recordEvent(buildMetricsLostEvent(resolved));
  }

  /** While etcd-guard is overloaded, a timeout says nothing about the network. */
  #reportUnreachablePort({ resolved, round }: AccessChoice): void {
    const { reader, isBusy, recordEvent } = this.#context;
    const event = isBusy?.() === true ? null : findUnreachablePortEvent(resolved, round, reader.nowMs());
    if (event !== null) recordEvent(event);
  }

  #advanceTrial({ object, storedStatus }: ResolvedGuard, now: string, gap: ProtectionGap | null): TrialRecord | null {
    return advanceTrial(parseTrialRecord(object), now, {
      mode: this.#context.mode,
      replicaStartedAtMs: this.#startedAtMs,
      receivesReviews: gap === null || gap.pods !== undefined,
      lastCheckTime: storedStatus.lastCheckTime,
      maxSilenceMs: getMaxSilenceMs(this.#states.size),
    });
  }

  /** Checks the pods' StatefulSets, Services and claims. A failed read leaves the stored condition as it is. */
  async #readWorkloadConditions(
    resolved: ResolvedGuard,
    protectionGap: ProtectionGap | null,
    { rollouts }: GuardState,
    round: Promise<RoundResult>,
  ): Promise<Omit<WorkloadConditions, 'Authenticated' | 'MetricsReachable'>> {
    const stored = getStoredWorkloadConditions(resolved);
    const { snapshot } = resolved;
    if (snapshot === null) return rollouts !== null ? stored : { ...stored, Progressing: null };
    const [Progressing, ServiceFound, DataKept] = await Promise.all([
      rollouts?.check(snapshot, protectionGap, stored.Progressing !== null).catch((error: unknown) => {
        // The dry run in `check` reports a failed read as one of these errors, not as an ApiError.
        const isFailedRead = error instanceof GuardSourceError || error instanceof OutOfTimeError;
        return isFailedRead ? stored.Progressing : onApiError(stored.Progressing)(error);
      }) ?? null,
      readServiceFoundCondition(snapshot, this.#context.reader.api, round).catch(onApiError(stored.ServiceFound)),
      readDeletedOwnerCondition(snapshot).catch(onApiError(stored.DataKept)),
    ]);
    return { Progressing, ServiceFound, DataKept };
  }

  #getDelayMs({ metadata }: KubernetesObject, state: GuardState): number {
    const isWatched = Date.now() < Date.parse(metadata.annotations?.[WATCH_UNTIL_ANNOTATION] ?? '');
    if (isWatched) return MIN_RECONCILE_INTERVAL_MS;
    const untilCheckMs = state.rollouts?.nextCheckInMs ?? Infinity;
    return Math.min(getReconcileDelayMs(state, this.#states), Math.max(MIN_RECONCILE_INTERVAL_MS, untilCheckMs));
  }

  /** Writes the status, unless nothing significant has changed. Only the etcd client's answers update the records. */
  async #writeStatus(
    choice: AccessChoice,
    { status, trial }: { readonly status: ClusterStatus; readonly trial: TrialRecord | null },
    state: GuardState,
  ): Promise<void> {
    const { resolved } = choice;
    const { api, reader, guards, mayWrite } = this.#context;
    const neighbours = { guards: guards.listInNamespace(resolved.cluster.guard.namespace), api: reader.api };
    const volumes = await readNextVolumeRecords(resolved, choice, neighbours);
    const sinceWrittenMs = performance.now() - state.writtenAt;
    const next = buildStatusWrite({
      ...resolved,
      status,
      trial,
      volumes,
      ignoreMessages: sinceWrittenMs < MESSAGE_UPDATE_INTERVAL_MS,
      maxStatusAgeMs: getStatusMaxAgeMs(this.#states.size),
    });
    if (next === null || !mayWrite()) return;
    const options = { subresource: 'status', timeoutMs: API_TIMEOUT_MS } as const;
    const request = api.replace(guardsIn(resolved.cluster.guard.namespace), next.object, options);
    state.lastWrittenVersion = request.then(({ metadata }) => metadata.resourceVersion).catch(() => null);
    await request;
    state.writtenAt = performance.now();
    if (next.hasChanges) state.changedAt = state.writtenAt;
  }

  /** Updates the role labels and runs the add-ons' hooks. */
  async #writeToPods(resolved: ResolvedGuard, { view, answers }: RoundResult, state: GuardState): Promise<void> {
    const { roleLabels, hooks } = this.#context;
    if (roleLabels) await syncRoleLabels(resolved, view, this.#context);
    const key = toObjectKey(resolved.cluster.guard);
    const hasPendingWork = await Promise.all(hooks.map((hook) => hook.onReconciled(key, resolved, answers)));
    // The delay before the next reconcile is the time since `changedAt`. Moving `changedAt` forward caps that delay at
    // `PENDING_HOOK_INTERVAL_MS`.
    if (hasPendingWork.includes(true))
      state.changedAt = Math.max(state.changedAt, performance.now() - PENDING_HOOK_INTERVAL_MS);
  }
}

/** True if a user guard may have gained or lost precedence over auto-made guards, or has taken over their claims. */
function mayOutdateAutoMadeGuards(guard: CachedGuard, oldGuard: CachedGuard): boolean {
  return (
    !guard.autoMade &&
    (guard.isInForceOrSuspended !== oldGuard.isInForceOrSuspended ||
      !isDeepStrictEqual(guard.protectedClaimUids, oldGuard.protectedClaimUids))
  );
}

function toClusterMetrics({ cluster }: ResolvedGuard, view: ClusterView, status: ClusterStatus): ClusterMetrics {
  return {
    view: isDataOnly(cluster.guard) ? null : view,
    voters: status.voters,
    reservations: cluster.reservations.length,
    pods: cluster.pods.length,
    suspended: cluster.guard.suspended === true,
    podsLosingData: cluster.pods.filter(({ dataAtRisk, isClaimUnread }) => dataAtRisk !== undefined && !isClaimUnread)
      .length,
    hasVolumesOfAnotherCluster: status.conditions.some(({ reason }) => reason === 'VolumesOfAnotherCluster'),
    inForce: !status.conditions.some((condition) => condition.type === 'InForce' && condition.status === 'False'),
    conditionsNotTrue: status.conditions
      .filter((condition) => condition.status !== 'True')
      .map(({ type, reason }) => ({ type, reason })),
  };
}

/**
 * Summarises a view for comparison: the state of the member list, the leader and each member's
 * health.
 */
function summarizeView({ memberListState, leader, members }: ClusterView): string {
  const health = members.map(({ id, health: state, learner }) => `${id} ${state} ${learner}`).sort();
  return JSON.stringify([memberListState, leader, health]);
}
