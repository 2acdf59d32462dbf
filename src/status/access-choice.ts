import { getQuorumSize, hasQuorum } from '../decision/cluster-view.ts';
import { isInForce, withoutMetrics } from '../decision/etcd-access.ts';
import { lacksUser } from '../decision/messages/rejected-credentials.ts';
import type { RoundOptions } from '../etcd/types.ts';
import type { ConditionState } from '../kubernetes/api/metav1.ts';
import type { ClusterReader, ClusterSnapshot, ResolvedGuard } from '../kubernetes/guards/cluster-reader.ts';
import { haveAllListeners, haveLostListeners, mayBeginWithMetrics } from '../kubernetes/guards/etcd-access.ts';
import { getLastKnownVoters } from '../kubernetes/guards/guard-resource.ts';
import type { RoundResult } from './cluster-status.ts';
import { buildMetricsCondition, getStoredMetricsCondition } from './metrics-condition.ts';
import { askMembers } from './observation.ts';

/** A guard with the way in which it asks etcd, and etcd's answers. */
interface AskedGuard {
  readonly resolved: ResolvedGuard;
  readonly round: RoundResult;
}

export interface AccessChoice extends AskedGuard {
  /** The answers to the etcd client. There are none if the guard has no access. */
  readonly clientRound: RoundResult;
  /** The answers of the metrics if they were asked, even if the guard does not use them. */
  readonly metricsRound?: RoundResult;
  /** The condition MetricsReachable, or null if the guard does not ask etcd by its metrics. */
  readonly condition: ConditionState | null;
  /** Set if the pods have lost their listeners for the metrics, and the guard has no other way to ask etcd. */
  readonly hasLostMetrics?: true;
}

/** How long a pod without a StatefulSet may be missing before its member no longer counts. */
const RECENT_PODS_MS = 600_000;

/** Decides at each reconcile whether one guard asks etcd by its metrics (docs/dev/decision.md#asking-by-metrics). */
export class AccessChooser {
  readonly #reader: ClusterReader;
  /** When the guard last had each number of pods. */
  readonly #podCounts = new Map<number, number>();
  #lastPodCount: number | undefined;

  constructor(reader: ClusterReader) {
    this.#reader = reader;
  }

  /** `withClient` is the guard after a round with the etcd client, or with no answers if it has no credentials. */
  async choose(withClient: AskedGuard, options: RoundOptions): Promise<AccessChoice> {
    const { snapshot, storedStatus } = withClient.resolved;
    const stored = getStoredMetricsCondition(storedStatus);
    const unused = { ...withClient, clientRound: withClient.round, condition: null };
    // A failed read says nothing about etcd.
    if (snapshot === null) return { ...unused, condition: stored };
    if (stored === null ? !mayBegin(snapshot, withClient.round) : isClientWorking(withClient.round)) return unused;
    if (haveLostListeners(snapshot.guard, snapshot.livePods)) return { ...unused, hasLostMetrics: true };
    const access = { kind: 'metrics', fallback: withoutMetrics(snapshot.access) } as const;
    const recentPodCount = this.#countRecentPods(snapshot);
    const resolved = this.#reader.withAccess(withClient.resolved, { access, recentPodCount });
    const round = await askMembers(resolved.cluster, undefined, options);
    if (stored === null && !isReadyToProtect({ resolved, round })) return { ...unused, metricsRound: round };
    const condition = buildMetricsCondition(resolved, round, withClient.round);
    return { ...unused, resolved, round, metricsRound: round, condition };
  }

  /** Returns the highest recent number of pods. A replica that has just got the Lease starts from the stored voters. */
  #countRecentPods({ guard, livePods }: ClusterSnapshot): number {
    const nowMs = this.#reader.nowMs();
    this.#podCounts.set(this.#lastPodCount ?? getLastKnownVoters(guard.status) ?? 0, nowMs);
    this.#lastPodCount = livePods.length;
    for (const [count, atMs] of this.#podCounts) if (nowMs - atMs > RECENT_PODS_MS) this.#podCounts.delete(count);
    return Math.max(livePods.length, ...this.#podCounts.keys());
  }
}

/**
 * A guard begins to use the metrics if etcd asks it for a user, or if the client has never seen a quorum and gets no
 * answer. A port that is blocked later is no reason, because the metrics protect less than the client did.
 */
function mayBegin(snapshot: ClusterSnapshot, round: RoundResult): boolean {
  const { object, guard, livePods } = snapshot;
  const answers = [...round.answers.values()];
  const isUnreached = !isInForce(snapshot) && answers.every(({ kind }) => kind !== 'status');
  const isLockedOut = isUnreached || answers.some(lacksUser);
  return isLockedOut && mayBeginWithMetrics(object, guard) && haveAllListeners(guard, livePods);
}

function isClientWorking({ view, answers }: RoundResult): boolean {
  return hasQuorum(view) && ![...answers.values()].some(lacksUser);
}

/**
 * True if the round shows one cluster with a quorum that has served a read, and every member that works. Separate
 * clusters, voters that run elsewhere, or a /health that never passes would get every deletion denied.
 */
function isReadyToProtect({ resolved, round: { view, answers } }: AskedGuard): boolean {
  const statuses = [...answers.values()].filter((answer) => answer.kind === 'status');
  // Members that were started without peers all have the same id.
  const answeringMembers = view.members.filter(({ id }) => statuses.some((status) => status.id === id));
  const leader = view.members.find(({ namesItselfLeader }) => namesItselfLeader);
  return (
    hasQuorum(view) &&
    leader?.health === 'Healthy' &&
    view.healthyVoters >= view.quorum &&
    answeringMembers.length === statuses.length &&
    view.members.length >= getQuorumSize(resolved.cluster.pods.length) &&
    statuses.every(({ fromMetrics }) => fromMetrics?.silentPeers.length === 0)
  );
}
