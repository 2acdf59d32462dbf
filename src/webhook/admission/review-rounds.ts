import type { Answer, ProofAnswer } from '../../decision/situation.ts';
import type { MemberEndpoint } from '../../etcd/port.ts';
import { inTime, OutOfTimeError, type Deadline } from './deadline.ts';
import type { GuardedCluster } from './guard-source.ts';

type AskedCluster = Pick<GuardedCluster, 'etcd' | 'endpoints'>;

/**
 * The rounds of one review. Each member has its full time, so that the deadline is never taken for its silence; one
 * that was silent for all of it is not waited for again.
 */
export class ReviewRounds {
  readonly #deadline: Deadline;
  /** By `keyOf` their endpoints. */
  readonly #timedOut = new Map<string, Answer>();

  constructor(deadline: Deadline) {
    this.#deadline = deadline;
  }

  /** Whether the next round asks every member. */
  get asksAll(): boolean {
    return this.#timedOut.size === 0;
  }

  /** Gives the members' answers by pod; null if the review's time runs out first. */
  async ask({ etcd, endpoints }: AskedCluster): Promise<ReadonlyMap<string, Answer> | null> {
    const asked = endpoints.filter((endpoint) => !this.#timedOut.has(keyOf(endpoint)));
    const heard = await this.#inTime((withinMs) => etcd.ask(asked, withinMs));
    if (heard === null) return null;
    const answers = new Map<string, Answer>();
    for (const endpoint of endpoints) {
      const answer = this.#timedOut.get(keyOf(endpoint)) ?? heard.get(endpoint.pod);
      if (answer === undefined) continue;
      answers.set(endpoint.pod, answer);
      if (answer.kind === 'silent' && answer.timedOut) this.#timedOut.set(keyOf(endpoint), answer);
    }
    // Reviews that share a round's answers share the view that is made of them.
    return asked.length === endpoints.length ? heard : answers;
  }

  /** Gives the proofs of these pods' members; null if the review's time runs out first. */
  prove(
    { etcd, endpoints }: AskedCluster,
    pods: readonly string[],
  ): Promise<ReadonlyMap<string, ProofAnswer> | null> {
    const asked = endpoints.filter(({ pod }) => pods.includes(pod));
    return this.#inTime((withinMs) => etcd.prove(asked, withinMs));
  }

  async #inTime<T>(round: (withinMs: number) => Promise<T>): Promise<T | null> {
    if (this.#deadline.remainingMs() <= 0) return null;
    try {
      return await inTime(this.#deadline, round(this.#deadline.fullMemberMs), 'etcd was not heard');
    } catch (error) {
      if (error instanceof OutOfTimeError) return null;
      throw error;
    }
  }
}

function keyOf({ pod, address }: MemberEndpoint): string {
  return `${pod} ${address}`;
}
