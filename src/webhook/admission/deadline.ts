/** The upper limit of the timeout for one member, however long the review may take. */
const MEMBER_LIMIT_MS = 2_000;

/** The time budget of one review, and the timeouts derived from it. */
export class Deadline {
  /** The full timeout for one member: at most a third of the budget. */
  readonly fullMemberMs: number;
  readonly #endsAtMs: number;
  readonly #nowMs: () => number;

  constructor(allowedMs: number, startedAtMs: number, nowMs: () => number) {
    this.fullMemberMs = Math.min(MEMBER_LIMIT_MS, allowedMs / 3);
    this.#endsAtMs = startedAtMs + allowedMs;
    this.#nowMs = nowMs;
  }

  /** Returns the milliseconds until the deadline; never negative. */
  remainingMs(): number {
    return Math.max(0, this.#endsAtMs - this.#nowMs());
  }

  /** Returns the timeout for any other single call: the member timeout, capped at the remaining time. */
  callMs(): number {
    return Math.min(this.fullMemberMs, this.remainingMs());
  }
}

/**
 * Creates the deadline of a review, leaving a tenth of the timeout (at most a second) for sending the response. On a
 * busy node timers fire half a second late, and a drain retries after a denial but gives up after a timeout.
 */
export function deadlineFor(timeoutMs: number, arrivedAtMs: number, nowMs: () => number): Deadline {
  return new Deadline(timeoutMs - Math.min(1_000, timeoutMs / 10), arrivedAtMs, nowMs);
}

/** An operation did not finish before the review's deadline. */
export class OutOfTimeError extends Error {
  override readonly name = 'OutOfTimeError';
}

/** Waits for `work`, or rejects with an OutOfTimeError at the deadline. The work is not cancelled. */
export async function inTime<T>(deadline: Deadline, work: Promise<T>, what: string): Promise<T> {
  const { promise: late, reject } = Promise.withResolvers<never>();
  const timer = setTimeout(
    () => reject(new OutOfTimeError(`${what} in time`)),
    deadline.remainingMs(),
  );
  try {
    return await Promise.race([work, late]);
  } finally {
    clearTimeout(timer);
  }
}

/** Resolves after `ms` milliseconds. */
export function passing(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, ms));
}

/** Returns the timeout in milliseconds for the next of several requests. */
export type TimeLeft = () => number;

/** Shares one timeout among several requests. Each gets the time that remains, up to a limit per request. */
export function timeLeft(withinMs: number, mostMs: number): TimeLeft {
  const endsAtMs = performance.now() + withinMs;
  return () => Math.max(0, Math.min(mostMs, endsAtMs - performance.now()));
}

/** Returns the timeout for each of two consecutive reads. */
export function readMs({ timeoutMs }: { readonly timeoutMs: number }): number {
  return timeoutMs * 0.4;
}
