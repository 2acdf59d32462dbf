/** The longest that one member is waited for, however much time there is. */
const MEMBER_LIMIT_MS = 2_000;

/** How much of a request's time may be spent on deciding, and how much of that on one member. */
export class Deadline {
  /** The time that a member has to answer: a third of the whole at most. */
  readonly fullMemberMs: number;
  readonly #endsAtMs: number;
  readonly #nowMs: () => number;

  constructor(allowedMs: number, startedAtMs: number, nowMs: () => number) {
    this.fullMemberMs = Math.min(MEMBER_LIMIT_MS, allowedMs / 3);
    this.#endsAtMs = startedAtMs + allowedMs;
    this.#nowMs = nowMs;
  }

  /** Milliseconds left; never negative. */
  remainingMs(): number {
    return Math.max(0, this.#endsAtMs - this.#nowMs());
  }

  /** Gives the time for any other single call: as much as a member has, and never more than is left. */
  callMs(): number {
    return Math.min(this.fullMemberMs, this.remainingMs());
  }
}

/**
 * Keeps a tenth of the time allowed, a second at most, for the way back. On a busy node timers are late by half a
 * second, and a drain tries again after a refusal, but gives up after an answer that came too late.
 */
export function deadlineFor(timeoutMs: number, arrivedAtMs: number, nowMs: () => number): Deadline {
  return new Deadline(timeoutMs - Math.min(1_000, timeoutMs / 10), arrivedAtMs, nowMs);
}

/** Something took longer than the request may. */
export class OutOfTimeError extends Error {
  override readonly name = 'OutOfTimeError';
}

/** Rejects with an OutOfTimeError at the deadline; the work itself goes on. */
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

/** Resolves after that many milliseconds. */
export function passing(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, ms));
}

/** Gives the milliseconds that the next of several requests may take. */
export type TimeLeft = () => number;

/** Allows each request what is left of `withinMs` for all of them, and `mostMs` at most. */
export function timeLeft(withinMs: number, mostMs: number): TimeLeft {
  const endsAtMs = performance.now() + withinMs;
  return () => Math.max(0, Math.min(mostMs, endsAtMs - performance.now()));
}

/** How long each of two reads in turn may take. */
export function readMs({ timeoutMs }: { readonly timeoutMs: number }): number {
  return timeoutMs * 0.4;
}
