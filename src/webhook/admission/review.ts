import { allMembersAnswer, showsQuorum, type ClusterView } from '../../decision/cluster-view.ts';
import { choosesSuccessor, decide, viewIn } from '../../decision/decide.ts';
import type { Answer, Guard, HandOffState, Obstacle, Situation } from '../../decision/situation.ts';
import type { Allow, Step, Verdict } from '../../decision/verdict.ts';
import { inTime, OutOfTimeError, passing, type Deadline } from './deadline.ts';
import { guardExpecting, hasLostVoters } from './expected-voters.ts';
import {
  faultOf,
  GuardSourceError,
  referenceTo,
  type GuardedTarget,
  type GuardedCluster,
  type GuardSource,
  type ObjectReference,
  type ReadBy,
} from './guard-source.ts';
import { LastWord } from './last-word.ts';
import { LeadershipTransfer } from './leadership-transfer.ts';
import type { GuardedRequest } from './request.ts';
import { reservationFor, secureAllow } from './reservation.ts';
import { ReviewRounds } from './review-rounds.ts';
import { messageOf } from '../../text/error.ts';

/** What a review came to. */
export interface ReviewResult {
  readonly verdict: Verdict;
  /** The first of the guards that select the pod. */
  readonly guard: Guard | null;
  /** What etcd looked like at the end; null if it was not asked. */
  readonly view: ClusterView | null;
  readonly handOff: HandOffState;
  /** The pod, then the guards that select it. */
  readonly about: readonly ObjectReference[];
}

/** What reviews need from outside. */
export interface ReviewerContext {
  readonly guards: GuardSource;
  /** Wall clock, milliseconds since the epoch. */
  readonly nowMs: () => number;
}

const OUT_OF_TIME: Obstacle = { kind: 'OutOfTime' };

/** The pause before a read that has failed is tried again. */
const RETRY_MS = 200;

/** What is let go counts as going for two minutes, in which it has to end. */
const SOON_MS = 30_000;
const ENDS_LATER: Obstacle = {
  kind: 'Misconfigured',
  cause:
    'this activeDeadlineSeconds ends it later, when nobody asks whether etcd needs it (evict it then instead)',
};

/**
 * Judges one request: reads ledger, pods and etcd in that order, does what `decide` asks for, and
 * answers once a verdict stands and, where it needs one, its reservation is in the ledger. Whatever
 * happens, it ends by the deadline.
 */
export function reviewRequest(
  request: GuardedRequest,
  context: ReviewerContext,
  deadline: Deadline,
): Promise<ReviewResult> {
  return new Review(request, context, deadline).run();
}

/** What a step leads to: more to decide by, or `again` if everything has to be read anew. */
type Progress = Situation | 'again';

class Review {
  readonly #request: GuardedRequest;
  readonly #context: ReviewerContext;
  readonly #deadline: Deadline;
  readonly #rounds: ReviewRounds;
  readonly #transfer: LeadershipTransfer;
  readonly #lastWord = new LastWord();
  /** Set once reading by name has turned out not to be enough. */
  #readBy?: ReadBy;
  #hasRecordedQuorum = false;

  constructor(request: GuardedRequest, context: ReviewerContext, deadline: Deadline) {
    this.#request = request;
    this.#context = context;
    this.#deadline = deadline;
    this.#rounds = new ReviewRounds(deadline);
    this.#transfer = new LeadershipTransfer(deadline, async (cluster, situation) => {
      const answers = await this.#rounds.ask(cluster);
      if (answers === null) return null;
      const heard = { ...situation, answers, proof: null };
      this.#lastWord.note(heard);
      return viewIn(heard)?.leader ?? null;
    });
  }

  async run(): Promise<ReviewResult> {
    let allowed = false;
    try {
      const result = await this.#untilVerdict();
      allowed = result.verdict.kind === 'allow';
      return result;
    } finally {
      // A leader that has handed over but stays after all must not keep its reservation.
      if (!allowed) await this.#transfer.release();
    }
  }

  /** Reads and decides, again and again. Where a later read fails, it decides by the last one, with that obstacle. */
  async #untilVerdict(): Promise<ReviewResult> {
    let found = await this.#read();
    let obstacle: Obstacle | null = null;
    for (;;) {
      const result = await this.#attempt(found, obstacle);
      if (result !== 'again') return result;
      if (obstacle !== null) await passing(Math.min(RETRY_MS, this.#deadline.remainingMs()));
      try {
        found = await this.#read();
        obstacle = null;
      } catch (error) {
        obstacle = asObstacle(error);
      }
    }
  }

  /** Reads the guard with its ledger, then its pods. */
  #read(): Promise<GuardedTarget> {
    const withinMs = this.#deadline.remainingMs();
    const reading = this.#context.guards.read(this.#request, withinMs, this.#readBy);
    return inTime(this.#deadline, reading, 'the guards were not read');
  }

  /** Decides by one read, and takes the steps that the decision asks for until a verdict stands. */
  async #attempt(found: GuardedTarget, obstacle: Obstacle | null): Promise<ReviewResult | 'again'> {
    const [cluster] = found.clusters;
    let progress: Progress = this.#situationOf(found, obstacle);
    while (progress !== 'again') {
      // The model of the reservation protocol covers hand-offs with pods that were listed.
      if (cluster?.mayLackPods && choosesSuccessor(progress)) return this.#listAll();
      const situation = this.#lastWord.insteadOf(await this.#withCordons(cluster, progress));
      const decision = decide(situation);
      if (decision.kind === 'deny') return this.#result(decision, situation, found);
      if (decision.kind === 'allow') {
        const secured = await this.#secure(decision, cluster, situation);
        if (secured === 'secured') return this.#result(decision, situation, found);
        progress = secured === 'conflict' ? 'again' : withObstacle(situation, secured);
      } else {
        progress = await this.#take(decision, cluster, situation);
      }
    }
    return 'again';
  }

  /** Does what the decision asks for before there can be a verdict. */
  async #take(
    step: Step,
    cluster: GuardedCluster | undefined,
    situation: Situation,
  ): Promise<Progress> {
    if (cluster === undefined || this.#deadline.remainingMs() <= 0) {
      return withObstacle(situation, OUT_OF_TIME);
    }
    switch (step.kind) {
      case 'ask':
        return this.#ask(cluster, situation);
      case 'prove': {
        const proof = await this.#rounds.prove(cluster, step.pods);
        return proof === null ? withObstacle(situation, OUT_OF_TIME) : { ...situation, proof };
      }
      case 'handOff': {
        await this.#transfer.make(step, reservationFor(this.#request, step), cluster, situation);
        const handOff = this.#transfer.state;
        return handOff.kind === 'failed' ? { ...situation, handOff } : 'again';
      }
    }
  }

  /** Asks all members, and sees whether what was read before them is enough to decide by. */
  async #ask(cluster: GuardedCluster, situation: Situation): Promise<Progress> {
    const { asksAll } = this.#rounds;
    const answers = await this.#rounds.ask(cluster);
    if (answers === null) return withObstacle(situation, OUT_OF_TIME);
    const heard = await this.#withExpectedVoters(cluster, { ...situation, answers, proof: null });
    this.#lastWord.note(heard);
    const view = viewIn(heard);
    if (view === null || this.#rounds.isCutShort) return withObstacle(situation, OUT_OF_TIME);
    if (await this.#recordFirstQuorum(cluster, view)) return 'again';
    // A silence from before the ledger was read says nothing of its entries.
    if (asksAll && cluster.endReservations(answers, view)) return 'again';
    const own = answers.get(situation.target.name);
    return needsAllPods(cluster, view, own) ? this.#listAll() : heard;
  }

  /** Has the next read list guards and pods, instead of reading them by name. */
  #listAll(): 'again' {
    this.#readBy = 'list';
    return 'again';
  }

  async #withExpectedVoters(cluster: GuardedCluster, situation: Situation): Promise<Situation> {
    const guard = await guardExpecting(cluster, viewIn(situation), this.#deadline.callMs());
    return { ...situation, guards: situation.guards.with(0, guard) };
  }

  async #secure(allow: Allow, cluster: GuardedCluster | undefined, situation: Situation) {
    if (cluster === undefined) return 'secured';
    return secureAllow(allow, { ...situation, request: this.#request }, cluster, this.#deadline);
  }

  /**
   * Writes down the first quorum that is ever seen of an etcd before anything is decided by it, so that no later
   * review takes this etcd for one that was never reached. Where that fails, what etcd says stands all the same.
   * True: the guard has changed, and is to be read anew.
   */
  async #recordFirstQuorum({ recordQuorum }: GuardedCluster, view: ClusterView): Promise<boolean> {
    if (recordQuorum === undefined || this.#request.dryRun || !showsQuorum(view)) return false;
    // An older CRD drops what was written.
    if (this.#hasRecordedQuorum) return false;
    const written = await inTime(this.#deadline, recordQuorum(), 'it was not written').catch(
      () => null,
    );
    this.#hasRecordedQuorum = written === 'recorded';
    return written !== null;
  }

  /** Reads which members are on cordoned nodes, once, before a successor is chosen. */
  async #withCordons(
    cluster: GuardedCluster | undefined,
    situation: Situation,
  ): Promise<Situation> {
    // Pods whose cordons are known are another list than the one that was read.
    const isRead = situation.pods !== cluster?.pods;
    if (isRead || cluster.withCordons === undefined || !choosesSuccessor(situation)) {
      return situation;
    }
    return { ...situation, pods: await cluster.withCordons(this.#deadline.callMs()) };
  }

  #situationOf({ target, clusters }: GuardedTarget, obstacle: Obstacle | null): Situation {
    const [cluster] = clusters;
    return {
      nowMs: this.#context.nowMs(),
      request: this.#request,
      // Containers that are restarted find the pod's volumes as they were.
      target: this.#request.restart ? { ...target, data: { kind: 'stays' } } : target,
      guards: clusters.map(({ guard }) => guard),
      pods: cluster?.pods ?? [],
      reservations: cluster?.reservations ?? [],
      answers: null,
      proof: null,
      handOff: this.#transfer.state,
      obstacle: obstacle ?? (cluster === undefined ? null : this.#obstacleOf(cluster)),
    };
  }

  #obstacleOf(cluster: GuardedCluster): Obstacle | null {
    const { endsAtMs = 0 } = this.#request;
    return endsAtMs > this.#context.nowMs() + SOON_MS ? ENDS_LATER : faultOf(cluster);
  }

  #result(verdict: Verdict, situation: Situation, { clusters }: GuardedTarget): ReviewResult {
    const guard = situation.guards[0] ?? null;
    const { namespace, name, uid } = situation.target;
    const about = [{ kind: 'Pod', namespace, name, uid }, ...clusters.map(referenceTo)];
    return { verdict, guard, view: viewIn(situation), handOff: this.#transfer.state, about };
  }
}

/** Whether a pod that was not read could change the verdict. Expected voters come from the StatefulSets of all pods. */
function needsAllPods(
  cluster: GuardedCluster,
  view: ClusterView,
  own: Answer | undefined,
): boolean {
  return (
    cluster.mayLackPods === true && (!allMembersAnswer(view, own) || hasLostVoters(cluster, view))
  );
}

/** Turns the failure of a later read into an obstacle: a verdict may stand without that read. */
function asObstacle(error: unknown): Obstacle {
  if (error instanceof OutOfTimeError) return OUT_OF_TIME;
  if (!(error instanceof GuardSourceError)) throw error;
  // Its own message is a refusal, with advice of its own.
  return { kind: 'Unread', cause: messageOf(error.cause ?? error) };
}

function withObstacle(situation: Situation, obstacle: Obstacle): Situation {
  return { ...situation, obstacle };
}
