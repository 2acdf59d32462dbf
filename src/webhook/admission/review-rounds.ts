import type { Answer, ProofAnswer } from '../../decision/situation.ts';
import type { MemberEndpoint } from '../../etcd/types.ts';
import { withDeadline, OutOfTimeError, type Deadline } from './deadline.ts';
import type { GuardedCluster } from './guard-source.ts';

type QueryTarget = Pick<GuardedCluster, 'etcd' | 'endpoints'>;

/** The share of the remaining time that a round may use, so that its answers arrive before the deadline. */
const REMAINING_TIME_SHARE = 0.9;

/**
 * Queries the etcd members during one review. Once a member has timed out, later rounds skip it. Near the deadline, a
 * round gets less than the full `memberTimeoutMs`. A member that times out in such a shortened round does not count as
 * silent. That round still returns the answers that arrived, but no further round runs.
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
  get queriesAllMembers(): boolean {
    return this.#timedOut.size === 0;
  }

  /** True if a member timed out in a round that the deadline had shortened. */
  get isCutShort(): boolean {
    return this.#isCutShort;
  }

  /** Returns the members' answers by pod name, or null if the review runs out of time first. */
  async ask({ etcd, endpoints }: QueryTarget): Promise<ReadonlyMap<string, Answer> | null> {
    const targets = endpoints.filter((endpoint) => !this.#timedOut.has(getEndpointKey(endpoint)));
    const timeoutMs = this.#getMemberTimeoutMs();
    const newAnswers = await this.#runRound(() => etcd.ask(targets, timeoutMs));
    if (newAnswers === null) return null;
    for (const endpoint of targets) {
      const answer = newAnswers.get(endpoint.pod);
      if (answer?.kind !== 'silent' || !answer.timedOut) continue;
      this.#isCutShort = timeoutMs < this.#deadline.memberTimeoutMs;
      // A shortened timeout does not show that the member is silent, so record the timeout as an error instead.
      const inconclusiveAnswer = { kind: 'error', cause: answer.cause } as const;
      this.#timedOut.set(getEndpointKey(endpoint), this.#isCutShort ? inconclusiveAnswer : answer);
    }
    if (this.queriesAllMembers) return newAnswers;
    const answers = endpoints.flatMap((endpoint) => {
      const answer = this.#timedOut.get(getEndpointKey(endpoint)) ?? newAnswers.get(endpoint.pod);
      return answer === undefined ? [] : [[endpoint.pod, answer] as const];
    });
    return new Map(answers);
  }

  /** Returns the proofs of the members in these pods, or null if the review runs out of time first. */
  prove({ etcd, endpoints }: QueryTarget, pods: readonly string[]): Promise<ReadonlyMap<string, ProofAnswer> | null> {
    const targets = endpoints.filter(({ pod }) => pods.includes(pod));
    return this.#runRound(() => etcd.prove(targets, this.#getMemberTimeoutMs()));
  }

  #getMemberTimeoutMs(): number {
    return Math.min(this.#deadline.memberTimeoutMs, this.#deadline.remainingMs() * REMAINING_TIME_SHARE);
  }

  async #runRound<T>(round: () => Promise<T>): Promise<T | null> {
    if (this.#isCutShort || this.#deadline.remainingMs() <= 0) return null;
    try {
      return await withDeadline(this.#deadline, round(), 'etcd did not answer');
    } catch (error) {
      if (error instanceof OutOfTimeError) return null;
      throw error;
    }
  }
}

function getEndpointKey({ pod, address }: MemberEndpoint): string {
  return `${pod} ${address}`;
}
