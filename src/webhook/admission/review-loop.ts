import { hasQuorum, type ClusterView } from '../../decision/cluster-view.ts';
import { getClusterView } from '../../decision/decide.ts';
import { listPodsWithoutMember } from '../../decision/messages/pod-without-member.ts';
import type { Evidence, Obstacle } from '../../decision/situation.ts';
import type { QueryStep, ProofStep } from '../../decision/verdict.ts';
import { getErrorMessage } from '../../text/error.ts';
import { withDeadline, OutOfTimeError, sleep, type Deadline } from './deadline.ts';
import { readGuardWithExpectedVoters } from './expected-voters.ts';
import { getObstacle, GuardSourceError, type GuardedCluster } from './guard-source.ts';
import { ReviewRounds } from './review-rounds.ts';

/**
 * What a review reads from Kubernetes: one etcd cluster for each EtcdGuard that protects the object under review. Each
 * kind of review adds its own fields.
 */
export interface ReviewSnapshot {
  readonly clusters: readonly GuardedCluster[];
}

/** A verdict, and a write to the ledger. The write has to succeed before the verdict is returned. */
export interface Conclusion<Result> {
  readonly kind: 'conclude';
  readonly result: Result;
  readonly persist?: (cluster: GuardedCluster) => Promise<'persisted' | 'conflict' | Obstacle>;
}

/**
 * A step that only one kind of review has, such as a hand-off. `run` returns the next situation to
 * evaluate, or `reread` to start over with a new read from Kubernetes.
 */
export interface CustomStep<S> {
  readonly kind: 'custom';
  readonly run: (cluster: GuardedCluster) => Promise<S | 'reread'>;
}

/**
 * The part of a review that depends on the kind of object: pod, claim or StatefulSet. `R` is what the review reads from
 * Kubernetes, and `S` is the situation: all the facts that the decision is based on.
 */
export interface ReviewKind<R extends ReviewSnapshot, S extends Evidence, Result> {
  readonly dryRun: boolean;
  /** If set, members that timed out are queried again after each new read from Kubernetes. */
  readonly queriesAllMembersAfterReread?: true;
  /** Reads the guards with their ledgers, then their pods. Rejects with a GuardSourceError. */
  read(): Promise<R>;
  buildSituation(snapshot: R, evidence: Evidence): S;
  /**
   * Called before each decision. Returns the situation with any missing facts added, or `reread`.
   */
  prepare?(situation: S, snapshot: R): Promise<S | 'reread'>;
  decide(situation: S, snapshot: R): QueryStep | ProofStep | CustomStep<S> | Conclusion<Result>;
  /** Called after each round, even one that the deadline cut short. */
  onAnswers?(situation: S): void;
  /** Widens the next read from Kubernetes, and returns true, if etcd's answers show that the last one was incomplete. */
  widenReadIfIncomplete?(situation: S, cluster: GuardedCluster, view: ClusterView): boolean;
  /** True if a denial may need the StatefulSets for its advice, although no pod is missing or terminating. */
  needsStatefulSets?(situation: S, view: ClusterView): boolean;
}

const OUT_OF_TIME: Obstacle = { kind: 'OutOfTime' };

/** The delay before a failed read is retried. */
const RETRY_DELAY_MS = 200;

/**
 * The loop that all reviews share: read the ledger and the pods, ask etcd as the decision requires, write the
 * reservation, and start over if the ledger has changed meanwhile. It always ends by the deadline.
 */
export class ReviewLoop<R extends ReviewSnapshot, S extends Evidence, Result> {
  readonly #kind: ReviewKind<R, S, Result>;
  readonly #deadline: Deadline;
  #rounds: ReviewRounds;
  #hasRecordedQuorum = false;

  constructor(kind: ReviewKind<R, S, Result>, deadline: Deadline, rounds = new ReviewRounds(deadline)) {
    this.#kind = kind;
    this.#deadline = deadline;
    this.#rounds = rounds;
  }

  /**
   * Runs the review. Rejects if the first read fails. If a later read fails, the decision uses the last successful
   * read, with the failure as its obstacle.
   */
  async run(): Promise<Result> {
    let snapshot = await this.#kind.read();
    let obstacle: Obstacle | null = null;
    for (;;) {
      const conclusion = await this.#attempt(snapshot, obstacle);
      if (conclusion !== 'reread') return conclusion.result;
      if (obstacle !== null) await sleep(Math.min(RETRY_DELAY_MS, this.#deadline.remainingMs()));
      if (this.#kind.queriesAllMembersAfterReread) this.#rounds = new ReviewRounds(this.#deadline);
      try {
        snapshot = await this.#kind.read();
        obstacle = null;
      } catch (error) {
        obstacle = toObstacle(error);
      }
    }
  }

  /**
   * Evaluates the result of one read, and performs the requested steps until there is a verdict or
   * a new read is needed.
   */
  async #attempt(snapshot: R, obstacle: Obstacle | null): Promise<Conclusion<Result> | 'reread'> {
    const [cluster] = snapshot.clusters;
    const initial = this.#kind.buildSituation(snapshot, toEvidence(snapshot));
    let next: S | 'reread' = obstacle === null ? initial : { ...initial, obstacle };
    while (next !== 'reread') {
      const situation: S | 'reread' = (await this.#kind.prepare?.(next, snapshot)) ?? next;
      if (situation === 'reread') break;
      const step = this.#kind.decide(situation, snapshot);
      if (step.kind === 'conclude') {
        const outcome = await persistConclusion(step, cluster);
        if (outcome === 'persisted') return step;
        next = outcome === 'conflict' ? 'reread' : { ...situation, obstacle: outcome };
      } else {
        next = await this.#runStep(step, cluster, situation);
      }
    }
    return 'reread';
  }

  async #runStep(
    step: QueryStep | ProofStep | CustomStep<S>,
    cluster: GuardedCluster | undefined,
    situation: S,
  ): Promise<S | 'reread'> {
    const outOfTime = { ...situation, obstacle: OUT_OF_TIME };
    if (cluster === undefined || this.#deadline.remainingMs() <= 0) return outOfTime;
    if (step.kind === 'custom') return step.run(cluster);
    if (step.kind === 'ask') return (await this.#ask(cluster, situation)) ?? outOfTime;
    const proof = await this.#rounds.prove(cluster, step.pods);
    return proof === null ? outOfTime : { ...situation, proof };
  }

  /**
   * Queries all members. Returns null if the deadline cut the round short, because a missing answer
   * then does not prove that a member is down.
   */
  async #ask(cluster: GuardedCluster, situation: S): Promise<S | 'reread' | null> {
    const { queriesAllMembers } = this.#rounds;
    const answers = await this.#rounds.ask(cluster);
    if (answers === null) return null;
    const situationWithAnswers = await this.#withExpectedVoters(cluster, {
      ...situation,
      answers,
      proof: null,
    });
    this.#kind.onAnswers?.(situationWithAnswers);
    const view = getClusterView(situationWithAnswers);
    if (view === null || this.#rounds.isCutShort) return null;
    if (await this.#recordFirstQuorum(cluster, view)) return 'reread';
    // Only a round that queried every member may end reservations. Other rounds skip the members that timed out
    // earlier and report them as silent. That information may be older than the reservations.
    if (queriesAllMembers && cluster.reportRound(answers, view)) return 'reread';
    return this.#kind.widenReadIfIncomplete?.(situationWithAnswers, cluster, view) === true
      ? 'reread'
      : this.#withStatefulSets(cluster, situationWithAnswers, view);
  }

  /** Adds the StatefulSets if a pod is terminating, may be missing or has lost its member, so a denial can say what comes next. */
  async #withStatefulSets(cluster: GuardedCluster, situation: S, view: ClusterView): Promise<S> {
    const [guard] = situation.guards;
    const isNeeded =
      this.#kind.needsStatefulSets?.(situation, view) === true ||
      situation.pods.some(({ terminating }) => terminating) ||
      view.memberListState === 'no-quorum' ||
      (view.voters < view.expectedVoters && listPodsWithoutMember(situation.pods, view).length > 0) ||
      view.members.some(({ pods }) => pods.length === 0);
    if (!isNeeded || guard === undefined || cluster.readStatefulSets === undefined) return situation;
    const statefulSets = await cluster.readStatefulSets(this.#deadline.callTimeoutMs());
    return { ...situation, guards: situation.guards.with(0, { ...guard, statefulSets }) };
  }

  async #withExpectedVoters(cluster: GuardedCluster, situation: S): Promise<S> {
    const guard = await readGuardWithExpectedVoters(cluster, getClusterView(situation), this.#deadline.callTimeoutMs());
    return { ...situation, guards: situation.guards.with(0, guard) };
  }

  /**
   * Records in the EtcdGuard that a quorum was seen for the first time. This happens before the decision, so that no
   * later review treats the cluster as never reached. A failed write is ignored. Returns true if the EtcdGuard has
   * changed and must be read again.
   */
  async #recordFirstQuorum({ recordQuorum }: GuardedCluster, view: ClusterView): Promise<boolean> {
    if (recordQuorum === undefined || this.#kind.dryRun || !hasQuorum(view)) return false;
    // Write only once: if the next read lacks the field, the review would otherwise write and reread forever.
    if (this.#hasRecordedQuorum) return false;
    const outcome = await withDeadline(this.#deadline, recordQuorum(), 'it was not written').catch(() => null);
    this.#hasRecordedQuorum = outcome === 'recorded';
    return outcome !== null;
  }
}

async function persistConclusion({ persist }: Conclusion<unknown>, cluster: GuardedCluster | undefined) {
  return persist === undefined || cluster === undefined ? 'persisted' : persist(cluster);
}

function toEvidence({ clusters }: ReviewSnapshot): Evidence {
  const [cluster] = clusters;
  return {
    guards: clusters.map(({ guard }) => guard),
    pods: cluster?.pods ?? [],
    reservations: cluster?.reservations ?? [],
    answers: null,
    proof: null,
    obstacle: cluster === undefined ? null : getObstacle(cluster),
  };
}

/**
 * Converts the failure of a repeated read into an obstacle, so that a verdict that does not need
 * that read is still possible. Rethrows unexpected errors.
 */
function toObstacle(error: unknown): Obstacle {
  if (error instanceof OutOfTimeError) return OUT_OF_TIME;
  if (!(error instanceof GuardSourceError)) throw error;
  // Prefer the cause, because the message of a GuardSourceError is the complete text of a denial, including advice.
  return { kind: 'ReadFailed', cause: getErrorMessage(error.cause ?? error) };
}
