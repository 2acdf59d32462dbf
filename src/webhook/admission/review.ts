import { allMembersAnswer, type ClusterView, countAllowedDisruptions } from '../../decision/cluster-view.ts';
import { needsSuccessor, decide, getClusterView, getViewForTarget } from '../../decision/decide.ts';
import { suggestsOtherProtocol } from '../../decision/messages/tls-switch.ts';
import { withReadResults } from '../../decision/read-results.ts';
import {
  findCause,
  type DataRetention,
  type Evidence,
  type Guard,
  type HandOffState,
  type Obstacle,
  type Situation,
} from '../../decision/situation.ts';
import type { HandOffStep, Verdict } from '../../decision/verdict.ts';
import type { Logger } from '../../telemetry/logger.ts';
import { assumeTransfer } from './assumed-transfer.ts';
import { isLate, mayBeCausedByQueue } from './busy.ts';
import { withDeadline, type Deadline } from './deadline.ts';
import { hasLostVoters } from './expected-voters.ts';
import { BusyError } from './flow-control.ts';
import {
  toGuardReference,
  type GuardedTarget,
  type GuardedCluster,
  type GuardSource,
  type ObjectReference,
  type GuardLookup,
} from './guard-source.ts';
import { LastKnownState } from './last-known-state.ts';
import { LeadershipTransfer } from './leadership-transfer.ts';
import type { Mode } from './mode.ts';
import { OperatorLookup, type CheckOperator } from './operator-lookup.ts';
import type { GuardedRequest } from './request.ts';
import { buildReservation, persistReservation } from './reservation.ts';
import { ReviewLoop, type ReviewKind } from './review-loop.ts';
import { ReviewRounds } from './review-rounds.ts';

/** The outcome of a pod review. */
export interface ReviewResult {
  readonly verdict: Verdict;
  /** The first of the guards that select the pod. */
  readonly guard: Guard | null;
  /** The last view of the etcd cluster; null if etcd was not queried. */
  readonly view: ClusterView | null;
  readonly handOff: HandOffState;
  /** True if audit mode allows the request without the leadership transfer that enforcing would make first. */
  readonly wouldTransfer?: boolean;
  /** Absent if the pod's Node was not read. */
  readonly onLostNode?: boolean | undefined;
  /** The objects to record Events on: the pod, then the guards that select it. */
  readonly involvedObjects: readonly ObjectReference[];
}

/** The dependencies of a pod review. */
export interface PodReviewContext {
  readonly guards: GuardSource;
  /** Checks whether the caller is etcd's operator. Absent if the guards come from files. */
  readonly checkOperator?: CheckOperator | undefined;
  /** Wall clock, milliseconds since the epoch. */
  readonly nowMs: () => number;
  /** Absent on the command line, whose reviews are dry runs and write nothing. */
  readonly log?: Logger;
  /** The default is `enforce`. */
  readonly mode?: Mode;
  /** True if part of the review's time was spent in a queue. */
  readonly wasQueued?: true | undefined;
}

/**
 * An update that sets a pod's activeDeadlineSeconds is reviewed like an eviction. The new deadline must end the pod
 * within this time, because the pod's reservation lasts only two minutes.
 */
const MAX_END_DELAY_MS = 30_000;
const POD_ENDS_TOO_LATE: Obstacle = {
  kind: 'Misconfigured',
  cause: 'this activeDeadlineSeconds would end the pod later, without a check (evict the pod at that time instead)',
};

/** Reviews the deletion, eviction or restart of one pod. Always ends by the deadline. */
export function reviewPodRequest(
  request: GuardedRequest,
  context: PodReviewContext,
  deadline: Deadline,
): Promise<ReviewResult> {
  return new PodReview(request, context, deadline).run();
}

type PodReviewKind = ReviewKind<GuardedTarget, Situation, ReviewResult>;

/**
 * The pod-specific part of the review loop. It makes hand-offs, decides whether the pods must be listed, and falls back
 * on etcd's earlier answers if a later read or round fails.
 */
class PodReview implements PodReviewKind {
  readonly dryRun: boolean;
  readonly #request: GuardedRequest;
  readonly #context: PodReviewContext;
  readonly #deadline: Deadline;
  readonly #rounds: ReviewRounds;
  readonly #transfer: LeadershipTransfer;
  readonly #operator: OperatorLookup<Situation>;
  readonly #lastKnownState = new LastKnownState();
  /**
   * How to read the pods; unset means the guard source's default. A GET of each pod by name may miss pods, so this is
   * set to `list` once the review needs all of them.
   */
  #readBy?: GuardLookup;
  /** True once the facts for choosing a successor have been added to the pods of the current read. */
  #hasSuccessorFacts = false;

  constructor(request: GuardedRequest, context: PodReviewContext, deadline: Deadline) {
    this.dryRun = request.dryRun;
    this.#request = request;
    this.#context = context;
    this.#deadline = deadline;
    this.#rounds = new ReviewRounds(deadline);
    this.#operator = new OperatorLookup(context.checkOperator, deadline, decide);
    this.#transfer = new LeadershipTransfer(deadline, context.log, async (cluster, situation) => {
      const answers = await this.#rounds.ask(cluster);
      if (answers === null) return null;
      const situationWithAnswers = { ...situation, answers, proof: null };
      this.onAnswers(situationWithAnswers);
      return getClusterView(situationWithAnswers)?.leader ?? null;
    });
  }

  async run(): Promise<ReviewResult> {
    let isAllowed = false;
    try {
      const result = await new ReviewLoop<GuardedTarget, Situation, ReviewResult>(
        this,
        this.#deadline,
        this.#rounds,
      ).run();
      isAllowed = result.verdict.kind === 'allow';
      return result;
    } finally {
      // If the request is denied after a hand-off, the pod stays and must not keep its reservation.
      if (!isAllowed) await this.#transfer.release();
    }
  }

  read(): Promise<GuardedTarget> {
    const timeoutMs = this.#deadline.remainingMs();
    const pendingRead = this.#context.guards.read(this.#request, timeoutMs, this.#readBy);
    return withDeadline(this.#deadline, pendingRead, 'the EtcdGuards were not read');
  }

  buildSituation({ target, clusters }: GuardedTarget, evidence: Evidence): Situation {
    this.#hasSuccessorFacts = false;
    const nowMs = this.#context.nowMs();
    const { restart, activeDeadlineAtMs = 0 } = this.#request;
    const endsTooLate = clusters.length > 0 && activeDeadlineAtMs > nowMs + MAX_END_DELAY_MS;
    return {
      ...evidence,
      nowMs,
      request: this.#request,
      target: restart ? { ...target, data: getDataRetentionOnRestart(target.data) } : target,
      handOff: this.#transfer.state,
      isAuditMode: this.#context.mode === 'audit',
      ...(endsTooLate && { obstacle: POD_ENDS_TOO_LATE }),
    };
  }

  async prepare(initial: Situation, { target, readNode, clusters: [cluster] }: GuardedTarget) {
    const situation = await this.#operator.addTo(await this.#withNodeFacts(initial, readNode), target);
    // A hand-off needs the full pod list, because the reservation protocol is verified only for that case.
    if (cluster?.mayLackPods && needsSuccessor(situation)) {
      this.#readBy = 'list';
      return 'reread' as const;
    }
    const prepared = await this.#withSuccessorFacts(cluster, situation);
    const withFallback = this.#lastKnownState.fallback(prepared);
    // `addTo` checks for the operator only if the request would be denied. Falling back on etcd's earlier answers can
    // turn an allow into a denial, so call `addTo` again.
    return withFallback === prepared ? prepared : this.#operator.addTo(withFallback, target);
  }

  decide(situation: Situation, snapshot: GuardedTarget): ReturnType<PodReviewKind['decide']> {
    const enforced = decide(situation);
    const wouldTransfer = enforced.kind === 'handOff' && this.#context.mode === 'audit';
    const decision = wouldTransfer ? decide(assumeTransfer(situation, enforced)) : enforced;
    if (decision.kind === 'ask' || decision.kind === 'prove') return decision;
    if (decision.kind === 'handOff') {
      return { kind: 'custom', run: (cluster) => this.#handOff(decision, cluster, situation) };
    }
    if (this.#isBusy(decision)) throw new BusyError();
    const result = this.#buildResult(decision, situation, snapshot);
    if (decision.kind === 'deny') return { kind: 'conclude', result };
    const situationWithRequest = { ...situation, request: this.#request };
    return {
      kind: 'conclude',
      result: wouldTransfer ? { ...result, wouldTransfer } : result,
      persist: (cluster) =>
        persistReservation(decision, situationWithRequest, cluster, {
          deadline: this.#deadline,
          log: this.#context.log,
        }),
    };
  }

  onAnswers(situation: Situation): void {
    this.#lastKnownState.record(situation);
  }

  /** Makes the next read list the pods if they were read by name, and a missed pod could change the verdict. */
  widenReadIfIncomplete({ answers, target }: Situation, cluster: GuardedCluster, view: ClusterView): boolean {
    if (cluster.mayLackPods !== true) return false;
    // If voters were lost, all pods are needed: their StatefulSets determine how many voters are expected.
    if (allMembersAnswer(view, answers?.get(target.name)) && !hasLostVoters(cluster, view)) return false;
    this.#readBy = 'list';
    return true;
  }

  /** True if etcd can spare no member, and a new template may fix another pod, or may have changed its protocol. */
  needsStatefulSets({ answers, target, request }: Situation, view: ClusterView): boolean {
    const others = [...(answers ?? [])].flatMap(([pod, answer]) => (pod === target.name ? [] : answer));
    const mayDependOnTemplate = others.some((answer) =>
      answer.kind === 'silent' ? answer.isStopped === true : suggestsOtherProtocol(findCause(answer)),
    );
    // Any unhealthy member can hold up a rollout. A drain repeats its evictions, so those are spared the read.
    const mayHoldRollout = request.operation === 'delete' && view.members.some(({ health }) => health !== 'Healthy');
    return (mayDependOnTemplate || mayHoldRollout) && countAllowedDisruptions(view) === 0;
  }

  /** A denial after a leadership transfer stands, because it reports that transfer. */
  #isBusy(verdict: Verdict): boolean {
    if (verdict.kind === 'deny' && this.#transfer.state.kind !== 'not-attempted') return false;
    return isLate(this.#context, this.#deadline) && mayBeCausedByQueue(verdict);
  }

  async #handOff(step: HandOffStep, cluster: GuardedCluster, situation: Situation): Promise<Situation | 'reread'> {
    await this.#transfer.run(step, buildReservation(this.#request, step), cluster, situation);
    const handOff = this.#transfer.state;
    return handOff.kind === 'failed' ? { ...situation, handOff } : 'reread';
  }

  /** Reads the Node once if the target's member is silent, or if it decides whether the caller is told to retry. */
  async #withNodeFacts(situation: Situation, readNode: GuardedTarget['readNode']): Promise<Situation> {
    const { target, answers } = situation;
    const isNeeded = answers?.get(target.name)?.kind === 'silent' || this.#request.retryAfterSeconds !== undefined;
    if (!isNeeded || readNode === undefined || target.onLostNode !== undefined || target.isNodeUnread) return situation;
    const { data, ...facts } = { ...target, ...(await readNode()) };
    return { ...situation, target: { ...facts, data: this.#request.restart ? getDataRetentionOnRestart(data) : data } };
  }

  /** If a successor is needed, adds the facts for choosing it: which pods are outdated or on a cordoned node. */
  async #withSuccessorFacts(cluster: GuardedCluster | undefined, situation: Situation): Promise<Situation> {
    if (this.#hasSuccessorFacts || cluster?.withSuccessorFacts === undefined || !needsSuccessor(situation)) {
      return situation;
    }
    this.#hasSuccessorFacts = true;
    return { ...situation, pods: await cluster.withSuccessorFacts(this.#deadline.callTimeoutMs()) };
  }

  #buildResult(verdict: Verdict, situation: Situation, { clusters }: GuardedTarget): ReviewResult {
    const guard = situation.guards[0] ?? null;
    const { namespace, name, uid, onLostNode } = situation.target;
    const involvedObjects = [{ kind: 'Pod', namespace, name, uid }, ...clusters.map(toGuardReference)];
    const view = getViewForTarget(situation);
    return {
      verdict,
      guard,
      view: view && withReadResults(view, situation),
      handOff: this.#transfer.state,
      onLostNode,
      involvedObjects,
    };
  }
}

/**
 * Converts what a deletion of the pod does to its data into what a restart of its containers does. A restart keeps all
 * volumes, but loses files outside any volume (`inContainer`).
 */
function getDataRetentionOnRestart(data: DataRetention): DataRetention {
  if (data.kind === 'retained' || data.inContainer === true) return data;
  if (data.kind === 'lost' && data.mayBeInContainer === true)
    return { kind: 'unknown', why: 'it may be in its container, on no volume' };
  return data.kind === 'unknown' && data.viaClaimDeletion !== true ? data : { kind: 'retained' };
}
