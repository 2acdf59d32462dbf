import { timeLeft } from '../webhook/admission/deadline.ts';
import type { ClusterView } from '../decision/cluster-view.ts';
import type { Guard } from '../decision/situation.ts';
import { UNTIL_NEXT_LOOK_MS } from '../etcd/port.ts';
import { guardKey, guardOf, type GuardName } from '../cluster/guards/guard-name.ts';
import { matchesLabels, mayOverlap } from '../cluster/guards/label-selector.ts';
import { reportable, type KubernetesObject, API_MS } from '../cluster/api/api.ts';
import type { ClusterReader, ResolvedGuard } from '../cluster/guards/cluster-reader.ts';
import { guardsIn } from '../cluster/guards/guard-resource.ts';
import { parseVolumeRecords, updateVolumeRecords } from '../cluster/guards/volume-records.ts';
import type { GuardRow } from '../telemetry/metrics.ts';
import { guardStatus } from './cluster-snapshot.ts';
import type { ClusterStatus } from './cluster-status.ts';
import type { LookFollower, FollowerContext } from './look-follower.ts';
import { askMembers } from './observation.ts';
import type { Answered } from './cluster-status.ts';
import { WorkQueue, type QueueTiming } from '../sharing/work-queue.ts';
import { withStatus } from './next-status.ts';
import { PodWatches, type KnownPod, unguardedPods } from './pod-watches.ts';
import { ProtectedNamespaces } from './protected-namespaces.ts';
import { labelRoles, sweepRoles } from './role-labels.ts';
import { type KnownGuard, type WatchedGuards } from './watched-guards.ts';
import { renewAfterMs, type Pace, SOON_MS, nextLookMs, quietMs } from './intervals.ts';

export interface ClusterFigures extends Omit<GuardRow, keyof GuardName> {
  readonly view: ClusterView;
  /** The last known number of voters, or null if it was never known. */
  readonly voters: number | null;
}

interface ReconcilerContext extends FollowerContext {
  readonly reader: ClusterReader;
  readonly guards: WatchedGuards;
  /** The name of etcd-guard's ValidatingWebhookConfiguration. */
  readonly webhookConfiguration: string;
  readonly roleLabels: boolean;
  /** True if the injection component is installed. */
  readonly injects: boolean;
  readonly followers: readonly LookFollower[];
  readonly onLooked: (guard: GuardName, looked: ClusterFigures) => void;
}

/** The state kept for a guard between reconciles. */
interface GuardState extends Pace {
  /** A summary of the last view of the cluster. */
  lastGist?: string;
  /** The number of its pods for which the API server does not call the webhook. */
  unasked: number;
  /** Resolves to the resourceVersion from this replica's last write, or null if there is none. */
  ownVersion: Promise<string | null>;
  writtenAt: number;
}

/** An annotation with a time. Until then, the guard is reconciled every second. */
const WATCH_UNTIL = 'etcd-guard.io/watch-until';
/**
 * The minimum time between writes that change only messages. An unreachable member's error may
 * differ on every reconcile.
 */
const WORDS_MS = 30_000;
/** The timeout for all reads of one reconcile together. */
const LOOK_MS = 10_000;
const SWEEP_MS = 1_000;
/** The reconcile interval while a hook has pending work, unless the rate limit makes it longer. */
const WAITING_MS = 3_000;

/**
 * A status write makes concurrent reviews conflict. So write at most once a second, and wait
 * briefly after a change, because another reservation may follow.
 */
const TIMING: QueueTiming = { settleMs: 100, spacingMs: 1_000, concurrency: 8 };

/** Keeps the status of every EtcdGuard up to date while this replica holds the Lease. */
export class StatusReconciler {
  readonly #context: ReconcilerContext;
  readonly #queue = new WorkQueue((key) => this.#reconcile(key), TIMING);
  readonly #pods: PodWatches;
  readonly #namespaces: ProtectedNamespaces;
  /** The state of every guard, by key. Empty unless this replica holds the Lease. */
  readonly #states = new Map<string, GuardState>();
  #sweep: NodeJS.Timeout | undefined;
  #leading = false;

  constructor(context: ReconcilerContext) {
    const { api, onFailed, webhookConfiguration } = context;
    this.#context = context;
    this.#pods = new PodWatches(api, {
      onChanged: (pod) => this.#podChanged(pod),
      onFailed: (error) => onFailed('pods', error),
    });
    this.#namespaces = new ProtectedNamespaces(api, webhookConfiguration, {
      onChanged: (namespace) => this.#namespaceChanged(namespace),
      onFailed: (error) => onFailed('namespaces', error),
    });
  }

  start(): void {
    this.#leading = true;
    this.#namespaces.start();
    this.#pods.start();
    for (const namespace of this.#context.guards.namespaces) this.#followPods(namespace);
    for (const guard of this.#context.guards.all) this.#track(guardKey(guard));
    this.#namespaceChanged(null);
    this.#sweepLater();
  }

  stop(): void {
    this.#leading = false;
    this.#queue.clear();
    this.#pods.stop();
    this.#namespaces.stop();
    this.#states.clear();
    for (const follower of this.#context.followers) follower.clear();
    clearTimeout(this.#sweep);
  }

  /**
   * The number of unprotected pods in each protected namespace: running pods that look like etcd
   * but have no guard, and guarded pods that don't look like etcd.
   */
  get unguardedPods(): ReadonlyMap<string, number> {
    const counts = new Map(unguardedPods(this.#context.guards, this.#pods, this.#namespaces));
    for (const [key, { unasked: count }] of this.#states) {
      const { namespace } = guardOf(key);
      if (count > 0) counts.set(namespace, (counts.get(namespace) ?? 0) + count);
    }
    return counts;
  }

  /** Handles a change of a guard. Called on every replica; only the Lease holder acts. */
  guardChanged(guard: KnownGuard, before: KnownGuard | null): void {
    if (!this.#leading) return;
    const key = guardKey(guard);
    if (before?.generation !== guard.generation || before.uid !== guard.uid) {
      this.#specChanged(guard, before);
    } else if (before.established !== guard.established && !guard.autoMade) {
      // This guard now takes precedence over auto-made guards, whose status must say so.
      const autoMade = this.#context.guards.in(guard.namespace).filter((other) => other.autoMade);
      for (const other of autoMade) this.#changed(guardKey(other));
    }
    // Ignore the event for our own write. It may arrive before the write's response.
    void this.#track(key).ownVersion.then(
      (own) => own === guard.resourceVersion || this.#changed(key),
    );
  }

  guardGone(guard: KnownGuard): void {
    const key = guardKey(guard);
    this.#queue.forget(key);
    this.#states.delete(key);
    for (const follower of this.#context.followers) follower.forget(key);
    if (this.#leading) this.#specChanged(guard, null);
  }

  /** Updates the pod watches and queues overlapping guards, whose status names this one. */
  #specChanged(guard: KnownGuard, before: KnownGuard | null): void {
    this.#followPods(guard.namespace);
    const selectors = [guard, before].flatMap((one) => one?.selector ?? []);
    for (const other of this.#context.guards.in(guard.namespace)) {
      const { selector } = other;
      if (other.name === guard.name || selector === null) continue;
      if (selectors.some((one) => mayOverlap(one, selector))) this.#changed(guardKey(other));
    }
    this.#sweepLater();
  }

  /** Queues a reconcile if a review saw the cluster differently than the last reconcile did. */
  reviewed(guard: Guard, view: ClusterView): void {
    const key = guardKey(guard);
    if (this.#states.get(key)?.lastGist !== gist(view)) this.#changed(key);
  }

  #track(key: string): GuardState {
    const state = this.#states.get(key) ?? {
      changedAt: -Infinity,
      jitter: Math.random(),
      unasked: 0,
      ownVersion: Promise.resolve(null),
      writtenAt: -Infinity,
    };
    this.#states.set(key, state);
    return state;
  }

  #changed(key: string): void {
    const state = this.#states.get(key);
    // The guard was deleted, or another replica holds the Lease.
    if (state === undefined) return;
    state.changedAt = performance.now();
    this.#queue.changed(key);
  }

  #followPods(namespace: string): void {
    const selectors = this.#context.guards.in(namespace).map(({ selector }) => selector);
    this.#pods.follow(namespace, selectors);
  }

  /** Queues the guards of a namespace, or all guards if the namespace is null. */
  #namespaceChanged(changed: string | null): void {
    if (!this.#leading) return;
    const { guards } = this.#context;
    for (const guard of changed === null ? guards.all : guards.in(changed)) {
      this.#queue.changed(guardKey(guard));
    }
  }

  #podChanged({ namespace, labels }: KnownPod): void {
    for (const guard of this.#context.guards.in(namespace)) {
      const { selector } = guard;
      if (selector !== null && matchesLabels(selector, labels)) {
        this.#changed(guardKey(guard));
      }
    }
  }

  /**
   * Removes stale role labels after a delay, because a guard that is re-created is briefly absent.
   */
  #sweepLater(): void {
    if (!this.#context.roleLabels) return;
    clearTimeout(this.#sweep);
    this.#sweep = setTimeout(() => {
      const { guards } = this.#context;
      if (guards.complete) void sweepRoles(guards, this.#context);
    }, SWEEP_MS);
    this.#sweep.unref();
  }

  /** Reconciles one guard and returns the delay until its next reconcile. Never rejects. */
  async #reconcile(key: string): Promise<number> {
    const { reader, onFailed } = this.#context;
    const { namespace, name } = guardOf(key);
    const state = this.#track(key);
    // Wait for the namespaces, or an unprotected guard would be reported as accepted.
    await this.#namespaces.settled();
    try {
      const object = await reader.reads.get(guardsIn(namespace), name, API_MS);
      if (object !== null && this.#leading) {
        await this.#look(key, object, state);
        return this.#nextLookMs(object, state);
      }
    } catch (error) {
      const failure = reportable(error, 'its status could not be kept');
      // The guard was changed meanwhile, so the observation is outdated. Start again.
      if (failure.code === 'conflict') return SOON_MS;
      if (failure.code !== 'not-found') onFailed(key, failure);
    }
    return quietMs(this.#states.size);
  }

  /** Reads the guard's pods, asks etcd, and writes the result. */
  async #look(key: string, object: KubernetesObject, state: GuardState): Promise<void> {
    const { reader, guards, injects, onLooked } = this.#context;
    const read = await reader.resolve(object, timeLeft(LOOK_MS, API_MS));
    const { guard, fault } = read.cluster;
    const keepMs = this.#nextLookMs(object, state) < UNTIL_NEXT_LOOK_MS ? UNTIL_NEXT_LOOK_MS : 0;
    const answered = await askMembers(read.cluster, LOOK_MS, { keepMs });
    // Stop if the guard was deleted meanwhile, or its metrics would be recreated.
    if (this.#states.get(key) !== state) return;
    const unprotected = this.#namespaces.unprotected(guard.namespace, read.reading?.live ?? []);
    const status = guardStatus(
      { ...read, others: guards.in(guard.namespace), unprotected, injects },
      fault === undefined ? answered : null,
      new Date().toISOString(),
    );
    state.lastGist = gist(answered.view);
    state.unasked = guard.suspended === true ? 0 : (unprotected?.pods?.length ?? 0);
    onLooked(guard, clusterFigures(read, answered.view, status));
    await this.#writeStatus(read, status, answered, state);
    await this.#writeToPods(read, answered, state);
  }

  #nextLookMs({ metadata }: KubernetesObject, state: GuardState): number {
    const isWatched = Date.now() < Date.parse(metadata.annotations?.[WATCH_UNTIL] ?? '');
    return isWatched ? SOON_MS : nextLookMs(state, this.#states);
  }

  /** Writes the status, unless nothing significant has changed. */
  async #writeStatus(
    read: ResolvedGuard,
    status: ClusterStatus,
    { answers }: Answered,
    state: GuardState,
  ): Promise<void> {
    const { api, mayWrite } = this.#context;
    const records = parseVolumeRecords(read.object);
    const volumes =
      read.reading === null
        ? records
        : await updateVolumeRecords(records, read.reading, answers, () => API_MS);
    const sinceWrittenMs = performance.now() - state.writtenAt;
    const next = withStatus({
      ...read,
      status,
      volumes,
      holdWords: sinceWrittenMs < WORDS_MS,
      renewAfterMs: renewAfterMs(this.#states.size, sinceWrittenMs),
    });
    if (next === null || !mayWrite()) return;
    const options = { subresource: 'status', withinMs: API_MS } as const;
    const writing = api.replace(guardsIn(read.cluster.guard.namespace), next.object, options);
    state.ownVersion = writing.then(({ metadata }) => metadata.resourceVersion).catch(() => null);
    await writing;
    state.writtenAt = performance.now();
    if (next.news) state.changedAt = state.writtenAt;
  }

  /** Updates the role labels and runs the add-ons' hooks. */
  async #writeToPods(
    read: ResolvedGuard,
    { view, answers }: Answered,
    state: GuardState,
  ): Promise<void> {
    const { roleLabels, followers } = this.#context;
    if (roleLabels) await labelRoles(read, view, this.#context);
    const key = guardKey(read.cluster.guard);
    const waiting = await Promise.all(followers.map((one) => one.follow(key, read, answers)));
    // The next delay is the time since `changedAt`, so this caps it at `WAITING_MS`.
    if (waiting.includes(true))
      state.changedAt = Math.max(state.changedAt, performance.now() - WAITING_MS);
  }
}

function clusterFigures(
  { cluster }: ResolvedGuard,
  view: ClusterView,
  status: ClusterStatus,
): ClusterFigures {
  return {
    view,
    voters: status.voters,
    reservations: cluster.reservations.length,
    pods: cluster.pods.length,
    suspended: cluster.guard.suspended === true,
    losing: cluster.pods.filter(({ losing }) => losing !== undefined).length,
    inForce: !status.conditions.some((one) => one.type === 'InForce' && one.status === 'False'),
  };
}

/**
 * Summarises a view for comparison: the state of the member list, the leader and each member's
 * health.
 */
function gist({ list, leader, members }: ClusterView): string {
  const health = members.map(({ id, health: now, learner }) => `${id} ${now} ${learner}`).sort();
  return JSON.stringify([list, leader, health]);
}
