import type { Event, EventOf, Review } from './history.ts';
import { sortByTime, Timeline } from './timeline.ts';

/** The promises, by the names that a report gives them. */
export const PROMISES = {
  leader: 'the confirmed leader is never taken away',
  quorum: 'voters allowed away never exceed what the quorum spares',
  claims: 'claims are only let go of members that are not well, while a quorum of others keeps its data',
  writes: 'acknowledged writes are never lost',
  time: 'every review is answered within its time',
  liveness: 'once all is healthy, followers can be deleted and the leader cannot',
} as const;

export type PromiseName = keyof typeof PROMISES;

/** A promise that was not kept, and how. */
export interface Violation {
  readonly promise: PromiseName;
  readonly t: number;
  readonly what: string;
}

export interface Findings {
  readonly violations: readonly Violation[];
  /** How often the leader's removal was allowed because it was elected or confirmed only after the review had begun. */
  readonly electedMeanwhile: number;
  /** Reviews that were not answered because their replica was killed or paused meanwhile. */
  readonly unansweredByFault: number;
}

/** The delay between a member's change of state and its log line, whose timestamps are in milliseconds. */
const MARGIN_MS = 50;
/** The longest life of an API request. An allowed deletion has happened by then or never will. */
const REQUEST_MS = 60_000;
/** On a busy machine, etcd-guard treats a member as silent after this time even if it is healthy. */
const SILENT_MS = 2_000;
/** How long a reservation lasts. */
const AGAIN_MS = 120_000;
/** These reasons remove no voter: the pod is already terminating, or its member has no vote. */
const HARMLESS: ReadonlySet<string> = new Set([
  'AlreadyGoing',
  'NotGuarded',
  'PreconditionStale',
  'NotAMember',
  'Learner',
  'BreakGlass',
  'ExemptCaller',
]);
/** Reasons for allowing a dead member. The check is that it really was dead. */
const DEAD: ReadonlySet<string> = new Set(['KnownDown', 'NotRunningHere']);

/** Checks the history. With `finished`, also runs the checks that need a complete run. */
export function check(events: readonly Event[], finished: boolean): Findings {
  return new Check(events).run(finished);
}

interface Permit {
  readonly pod: string;
  readonly uid: string;
  readonly t: number;
  /** The latest time at which its request ended, and whether the request was refused after all. */
  readonly endsAt: number;
  readonly refused: boolean;
  /** True for an eviction, which deletes whichever pod has the name at that time. */
  readonly byName: boolean;
}

class Check {
  readonly #events: readonly Event[];
  readonly #timeline: Timeline;
  readonly #violations: Violation[] = [];
  readonly #requests: readonly EventOf<'request'>[];
  readonly #podEvents: readonly EventOf<'pod'>[];
  /** The life cycles of pods and PVCs, by uid. */
  readonly #lives = new Map<string, (EventOf<'pod'> | EventOf<'claim'>)[]>();
  readonly #unprotectedClaims: readonly Permit[];
  #permits: readonly Permit[] = [];
  #electedMeanwhile = 0;
  #unansweredByFault = 0;

  constructor(events: readonly Event[]) {
    this.#events = sortByTime(events);
    this.#timeline = new Timeline(events);
    this.#requests = this.#filterEvents('request');
    this.#podEvents = this.#filterEvents('pod');
    const claims = this.#filterEvents('claim');
    for (const event of [...this.#podEvents, ...claims]) {
      this.#lives.set(event.uid, [...(this.#lives.get(event.uid) ?? []), event]);
    }
    this.#unprotectedClaims = claims.flatMap(({ member: pod, uid, t, state }) =>
      state === 'terminating' ? [{ pod, uid, t, endsAt: t, refused: false, byName: false }] : [],
    );
  }

  run(finished: boolean): Findings {
    for (const review of this.#filterEvents('review')) this.#checkReview(review);
    for (const round of this.#filterEvents('liveness')) this.#checkLiveness(round);
    if (finished) this.#checkWrites();
    return {
      violations: this.#violations,
      electedMeanwhile: this.#electedMeanwhile,
      unansweredByFault: this.#unansweredByFault,
    };
  }

  #filterEvents<K extends Event['kind']>(kind: K): readonly EventOf<K>[] {
    return this.#events.filter((event): event is EventOf<K> => event.kind === kind);
  }

  #addViolation(promise: PromiseName, { t }: Event, what: string): void {
    this.#violations.push({ promise, t, what });
  }

  #checkReview(review: Review): void {
    this.#checkTime(review);
    if (review.outcome !== 'allow' || review.dryRun) return;
    if (review.operation === 'claim') {
      // Every pod belongs to a member.
      if (!HARMLESS.has(review.reason) || review.reason === 'NotGuarded') this.#checkClaim(review);
      return;
    }
    if (HARMLESS.has(review.reason)) return;
    this.#checkLeader(review);
    // A repeated request that is allowed under an existing reservation gets the first request's reason.
    const again = this.#permits.some(({ uid, t }) => uid === review.uid && review.t - t < AGAIN_MS);
    if (DEAD.has(review.reason) && !(again && this.#wasHealthy(review))) this.#checkDead(review);
    else this.#checkQuorum(review);
    this.#permits = [...this.#permits, this.#toPermit(review)];
  }

  #checkTime(review: Review): void {
    const { from, t, replica, outcome, timeoutMs } = review;
    const tookMs = t - from;
    const inTime = (outcome === 'allow' || outcome === 'deny') && tookMs <= timeoutMs;
    // If the API server hung up early, the answer was not late.
    if (inTime || (outcome === 'abandoned' && tookMs < timeoutMs)) return;
    if (!this.#timeline.wasReplicaHealthy(replica, from, t)) {
      this.#unansweredByFault += 1;
      return;
    }
    this.#addViolation('time', review, `${describe(review)}: ${outcome} after ${tookMs} ms`);
  }

  #checkLeader(review: Review, promise: PromiseName = 'leader'): void {
    const { pod, from, t } = review;
    const readings = this.#timeline
      .listVotersWithin(from - MARGIN_MS, t)
      .map((voters) => this.#timeline.listConfirmedWithin(voters, from - MARGIN_MS, t));
    if (readings.every((leaders) => leaders.every((leader) => leader === pod))) {
      this.#addViolation(promise, review, `${describe(review)}: it led all the time`);
    } else if (readings.some((leaders) => leaders.at(-1) === pod)) {
      this.#electedMeanwhile += 1;
    }
  }

  #wasHealthy({ pod, from, t }: Review): boolean {
    return this.#timeline.wasHealthy(pod, from - MARGIN_MS, t);
  }

  #checkDead(review: Review): void {
    if (!this.#wasHealthy(review)) return;
    this.#addViolation('quorum', review, `${describe(review)}: but its member was well all the time`);
  }

  /** A healthy member must leave the member list before its PVC is deleted. */
  #checkClaim(review: Review): void {
    if (review.t - review.from < SILENT_MS && this.#wasHealthy(review)) {
      this.#addViolation('claims', review, `${describe(review)}: but its member was well all the time`);
    }
    this.#checkLeader(review, 'claims');
    this.#checkQuorum(review, 'claims');
    this.#permits = [...this.#permits, this.#toPermit(review)];
  }

  /** Reports a violation if too many voters are gone under every possible set of voters. */
  #checkQuorum(review: Review, promise: PromiseName = 'quorum'): void {
    const { pod, from, t } = review;
    const sets = this.#timeline.listVotersWithin(from - MARGIN_MS, t);
    const gone = this.#listGoneDuring(review);
    const short = sets.filter((voters) => {
      const quorum = Math.floor(voters.length / 2) + 1;
      const left = voters.filter((member) => !gone.has(member) && member !== pod);
      return voters.includes(pod) && left.length < quorum;
    });
    if (sets.length === 0 || short.length < sets.length) return;
    const why = [...gone].map(([member, reason]) => `${member} ${reason}`).join(', ');
    const voters = short[0]?.length ?? 0;
    this.#addViolation(promise, review, `${describe(review)}: of ${voters} voters ${why}`);
  }

  /** Returns the other members that were unavailable during the review, each with the cause. */
  #listGoneDuring({ pod, from, t }: Review): ReadonlyMap<string, string> {
    const gone = new Map<string, string>();
    const voters = new Set(this.#timeline.listVotersWithin(from - MARGIN_MS, t).flat());
    for (const member of voters) {
      if (!this.#timeline.wasUseful(member, from - MARGIN_MS, t)) gone.set(member, 'was of no use');
    }
    for (const permit of this.#permits) {
      if (permit.pod !== pod && this.#isOut(permit, t)) {
        gone.set(permit.pod, `was allowed away ${Math.round(t - permit.t)} ms before`);
      }
    }
    // While no replica answered, PVCs could be deleted without a review.
    for (const claim of this.#unprotectedClaims) {
      if (claim.t < from - MARGIN_MS && this.#isOut(claim, t)) gone.set(claim.pod, 'loses its data');
    }
    gone.delete(pod);
    return gone;
  }

  #toPermit(review: Review): Permit {
    const { pod, t, operation } = review;
    const request = this.#requests.find((one) => matchesRequest(review, one));
    const answered = request !== undefined && request.code !== 0;
    const endsAt = answered ? request.t : t + REQUEST_MS;
    const byName = operation === 'eviction';
    const refused = answered && request.code >= 400;
    // Which pod an eviction deleted is known only afterwards.
    const taken = this.#podEvents.findLast(
      (one) => one.name === pod && one.state !== 'created' && one.t <= endsAt + MARGIN_MS,
    );
    const uid = byName ? (taken?.uid ?? review.uid) : review.uid;
    return { pod, uid, t, endsAt, refused, byName };
  }

  /** True if the member's deletion was allowed and may still happen, or has happened and the member is not back. */
  #isOut(permit: Permit, moment: number): boolean {
    const { pod, uid, endsAt } = permit;
    if (moment < endsAt && permit.byName) return true;
    if (moment >= endsAt && permit.refused) return false;
    const life = this.#lives.get(uid) ?? [];
    const gone = life.find(({ state }) => state === 'gone');
    if (gone !== undefined && gone.t <= moment) return !this.#timeline.isBack(pod, gone.t, moment);
    const terminating = life.find(({ state }) => state === 'terminating');
    if (terminating !== undefined && terminating.t <= moment) return true;
    return moment < Math.max(endsAt, permit.t + REQUEST_MS);
  }

  #checkLiveness(round: EventOf<'liveness'>): void {
    const { tookMs, withinMs, left, leaderRefused, trouble } = round;
    const name = `liveness after round ${round.round}`;
    if (trouble !== '') this.#addViolation('liveness', round, `${name}: ${trouble}`);
    else if (left.length > 0) {
      this.#addViolation('liveness', round, `${name}: ${left.join(', ')} not let go in ${tookMs} ms`);
    } else if (tookMs > withinMs) {
      this.#addViolation('liveness', round, `${name}: ${tookMs} ms for all followers`);
    } else if (leaderRefused === 0) {
      this.#addViolation('liveness', round, `${name}: the leader was never refused`);
    }
  }

  #checkWrites(): void {
    const writes = this.#filterEvents('write');
    const found = new Map(this.#filterEvents('found').flatMap(({ pairs }) => pairs));
    const lost = writes.filter(({ key, value }) => found.get(key) !== value);
    const [first] = lost;
    const last = this.#events.at(-1);
    if (first !== undefined && last !== undefined) {
      const what = `${lost.length} of ${writes.length}, the first ${first.key} of ${formatTime(first.t)}`;
      this.#addViolation('writes', last, what);
    }
  }
}

/** Whether the review was about this request of an actor. */
function matchesRequest({ pod, user, operation, from, t }: Review, request: EventOf<'request'>): boolean {
  const { what, actor } = request;
  if (request.from > from + MARGIN_MS || request.t + MARGIN_MS < t) return false;
  if (!actor.endsWith(`(${user})`) || operation !== getOperation(what)) return false;
  return request.pod === pod || what === 'collection';
}

function getOperation(what: string): Review['operation'] {
  if (what === 'claim') return what;
  return what.startsWith('evict') ? 'eviction' : 'delete';
}

function describe(review: Review): string {
  const { id, replica, operation, pod, reason, t } = review;
  const asked = operation === 'claim' ? 'delete of the claim' : operation;
  return `${formatTime(t)} replica ${replica} answered the ${asked} of ${pod} (${reason}, review ${id})`;
}

function formatTime(t: number): string {
  return new Date(t).toISOString();
}
