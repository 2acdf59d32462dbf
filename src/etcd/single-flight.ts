import { setImmediate } from 'node:timers/promises';
import type { Clock } from '../concurrency/clock.ts';
import type { Semaphore } from '../concurrency/semaphore.ts';

/** After this time a round is only waiting for a hung member, so it stops blocking other rounds. */
const MAX_BLOCK_MS = 250;

/**
 * Runs one round at a time for each key; a semaphore limits the rounds across all keys. Callers that arrive during a
 * round share the next round. The running round may have got its answers before those callers read the ledger.
 */
export class SingleFlight<T> {
  readonly #semaphore: Semaphore;
  readonly #clock: Clock;
  /** By key: resolves when the running round stops blocking the next one. */
  readonly #running = new Map<string, Promise<void>>();
  /** By key: the round that has not begun yet. */
  readonly #next = new Map<string, Promise<T>>();

  constructor(semaphore: Semaphore, clock: Clock) {
    this.#semaphore = semaphore;
    this.#clock = clock;
  }

  /** Returns the result of the next round for the key. If that round is already queued, `round` is not called. */
  join(key: string, round: () => Promise<T>): Promise<T> {
    const next = this.#next.get(key) ?? this.#runNext(key, round);
    this.#next.set(key, next);
    return next;
  }

  async #runNext(key: string, round: () => Promise<T>): Promise<T> {
    await this.#running.get(key);
    await yieldToPendingRequests();
    await this.#semaphore.acquire();
    this.#next.delete(key);
    const { promise: unblocked, resolve: unblock } = Promise.withResolvers<void>();
    const release = (): void => {
      this.#running.delete(key);
      this.#semaphore.release();
    };
    this.#running.set(key, unblocked.then(release));
    const cancel = this.#clock.after(MAX_BLOCK_MS, unblock);
    try {
      return await round();
    } finally {
      cancel();
      unblock();
    }
  }
}

/**
 * Lets the event loop read the requests that have already arrived, so that they share the round. Under load this halves
 * the number of rounds. An idle process does not wait.
 */
async function yieldToPendingRequests(): Promise<void> {
  // The first call only ends this turn of the event loop. Sockets are read in the next turn.
  await setImmediate();
  await setImmediate();
}
