import type { Answer, ProofAnswer } from '../../decision/situation.ts';
import type { MemberEndpoint } from '../../etcd/port.ts';
import { inTime, OutOfTimeError, type Deadline } from './deadline.ts';
import type { GuardedCluster } from './guard-source.ts';

type AskedCluster = Pick<GuardedCluster, 'etcd' | 'endpoints'>;

/** Of the time that is left, a last round takes this much, so that its answers come before the deadline. */
const LAST_SHARE = 0.9;

/**
 * The rounds of one review. A member is silent only after its full time, and is then not waited for again. A round
 * that has less gives the answers that did come, and is the last if any is missing.
 */
export class ReviewRounds {
  readonly #deadline: Deadline;
  /** By `keyOf` their endpoints. */
  readonly #timedOut = new Map<string, Answer>();
  #isCutShort = false;

  constructor(deadline: Deadline) {
    this.#deadline = deadline;
  }

  /** Whether the next round asks every member. */
  get asksAll(): boolean {
    return this.#timedOut.size === 0;
  }

  /** Whether the deadline has kept a member from being heard. */
  get isCutShort(): boolean {
    return this.#isCutShort;
  }

  /** Gives the members' answers by pod; null if the review's time runs out first. */
  async ask({ etcd, endpoints }: AskedCluster): Promise<ReadonlyMap<string, Answer> | null> {
    const toAsk = endpoints.filter((endpoint) => !this.#timedOut.has(keyOf(endpoint)));
    const withinMs = this.#memberMs();
    const heard = await this.#inTime(() => etcd.ask(toAsk, withinMs));
    if (heard === null) return null;
    for (const endpoint of toAsk) {
      const answer = heard.get(endpoint.pod);
      if (answer?.kind !== 'silent' || !answer.timedOut) continue;
      this.#isCutShort = withinMs < this.#deadline.fullMemberMs;
      const unheard = { kind: 'refused', cause: answer.cause } as const;
      this.#timedOut.set(keyOf(endpoint), this.#isCutShort ? unheard : answer);
    }
    if (this.asksAll) return heard;
    const answers = endpoints.flatMap((endpoint) => {
      const answer = this.#timedOut.get(keyOf(endpoint)) ?? heard.get(endpoint.pod);
      return answer === undefined ? [] : [[endpoint.pod, answer] as const];
    });
    return new Map(answers);
  }

  /** Gives the proofs of these pods' members; null if the review's time runs out first. */
  prove(
    { etcd, endpoints }: AskedCluster,
    pods: readonly string[],
  ): Promise<ReadonlyMap<string, ProofAnswer> | null> {
    const toAsk = endpoints.filter(({ pod }) => pods.includes(pod));
    return this.#inTime(() => etcd.prove(toAsk, this.#memberMs()));
  }

  #memberMs(): number {
    return Math.min(this.#deadline.fullMemberMs, this.#deadline.remainingMs() * LAST_SHARE);
  }

  async #inTime<T>(round: () => Promise<T>): Promise<T | null> {
    if (this.#isCutShort || this.#deadline.remainingMs() <= 0) return null;
    try {
      return await inTime(this.#deadline, round(), 'etcd was not heard');
    } catch (error) {
      if (error instanceof OutOfTimeError) return null;
      throw error;
    }
  }
}

function keyOf({ pod, address }: MemberEndpoint): string {
  return `${pod} ${address}`;
}
