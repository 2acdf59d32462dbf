import { ExpectedError } from '../../text/error.ts';

/** The upper limit of the timeout for one member, however long the review's own timeout is. */
const MAX_MEMBER_TIMEOUT_MS = 2_000;

/** The time budget of one review, and the timeouts derived from it. */
export class Deadline {
  /** How long to wait for one etcd member, regardless of the remaining time. It is at most a third of the budget. */
  readonly memberTimeoutMs: number;
  readonly #endsAtMs: number;
  readonly #nowMs: () => number;

  constructor(budgetMs: number, startedAtMs: number, nowMs: () => number) {
    this.memberTimeoutMs = Math.min(MAX_MEMBER_TIMEOUT_MS, budgetMs / 3);
    this.#endsAtMs = startedAtMs + budgetMs;
    this.#nowMs = nowMs;
  }

  /** Returns the milliseconds until the deadline; never negative. */
  remainingMs(): number {
    return Math.max(0, this.#endsAtMs - this.#nowMs());
  }

  /** True if too little time remains to wait for a member. */
  get isNear(): boolean {
    return this.remainingMs() < this.memberTimeoutMs;
  }

  /** Returns the timeout for one call to the API server or to etcd: `memberTimeoutMs`, capped at the remaining time. */
  callTimeoutMs(): number {
    return Math.min(this.memberTimeoutMs, this.remainingMs());
  }
}

/**
 * Creates the deadline of a review. A tenth of the timeout (at most a second) is left for sending the response, because
 * timers can fire half a second late on a busy node. A late response is worse than a denial: a drain retries after a
 * denial, but gives up after a webhook timeout.
 */
export function createDeadline(timeoutMs: number, arrivedAtMs: number, nowMs: () => number): Deadline {
  return new Deadline(timeoutMs - Math.min(1_000, timeoutMs / 10), arrivedAtMs, nowMs);
}

/** An operation did not finish before the review's deadline. */
export class OutOfTimeError extends ExpectedError {
  override readonly name = 'OutOfTimeError';
}

/**
 * Waits for `work`, or rejects with an OutOfTimeError at the deadline. The work is not cancelled. The error's message
 * is `failureText` followed by "in time".
 */
export async function withDeadline<T>(deadline: Deadline, work: Promise<T>, failureText: string): Promise<T> {
  const { promise, resolve, reject } = Promise.withResolvers<T>();
  const timer = setTimeout(() => reject(new OutOfTimeError(`${failureText} in time`)), deadline.remainingMs());
  work.then(resolve, reject);
  try {
    return await promise;
  } finally {
    clearTimeout(timer);
  }
}

/** Resolves after `ms` milliseconds. */
export function sleep(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, ms));
}

/** Returns the timeout in milliseconds for the next of several requests. */
export type TimeBudget = () => number;

/** Shares one timeout among several requests. Each gets the time that remains, up to a limit per request. */
export function createTimeBudget(totalMs: number, maxPerRequestMs: number): TimeBudget {
  const endsAtMs = performance.now() + totalMs;
  return () => Math.max(0, Math.min(maxPerRequestMs, endsAtMs - performance.now()));
}

/** Returns the timeout for reading from the API server. Two consecutive reads fit in the review's timeout. */
export function getReadTimeoutMs({ timeoutMs }: { readonly timeoutMs: number }): number {
  return timeoutMs * 0.4;
}
