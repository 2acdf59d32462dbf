import type { Answer, ProofAnswer } from '../../decision/situation.ts';
import type { MemberEndpoint } from '../../etcd/port.ts';
import { inTime, OutOfTimeError, type Deadline } from './deadline.ts';
import type { GuardedCluster } from './guard-source.ts';

type AskedCluster = Pick<GuardedCluster, 'etcd' | 'endpoints'>;

/** The share of the remaining time that a round may use, so that its answers arrive before the deadline. */
const LAST_SHARE = 0.9;

/**
 * Queries the members during one review. A member counts as silent only after its full timeout, and is then not queried
 * again. A round with a shorter timeout returns the answers that arrived, and is the last round if any member timed
 * out.
 */
export class ReviewRounds {
  readonly #deadline: Deadline;
  /** The answers of members that timed out, by endpoint key. */
  readonly #timedOut = new Map<string, Answer>();
  #isCutShort = false;

  constructor(deadline: Deadline) {
    this.#deadline = deadline;
  }

  /** True if the next round queries every member. */
  get asksAll(): boolean {
    return this.#timedOut.size === 0;
  }

  /** True if a member timed out in a round that the deadline had shortened. */
  get isCutShort(): boolean {
    return this.#isCutShort;
  }

  /** Returns the members' answers by pod name, or null if the review runs out of time first. */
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

  /** Returns the proofs of the members in these pods, or null if the review runs out of time first. */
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
