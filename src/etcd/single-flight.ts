import type { Clock } from '../sharing/clock.ts';
import type { Semaphore } from '../sharing/semaphore.ts';

/** A round that takes longer only waits for a member that hangs, and must not hold up others. */
const HOLD_MS = 250;

/**
 * Runs one round at a time for each key, in one of the slots. Callers that come meanwhile share the next round: one
 * that began before their call could show etcd as it was before they read the ledger.
 */
export class SingleFlight<T> {
  readonly #slots: Semaphore;
  readonly #clock: Clock;
  /** By key: resolves when the running round makes way. */
  readonly #running = new Map<string, Promise<void>>();
  /** By key: the round that has not begun yet. */
  readonly #next = new Map<string, Promise<T>>();

  constructor(slots: Semaphore, clock: Clock) {
    this.#slots = slots;
    this.#clock = clock;
  }

  /** Gives the result of the next round of that key, which is `round` unless another one is waiting already. */
  join(key: string, round: () => Promise<T>): Promise<T> {
    const next = this.#next.get(key) ?? this.#runNext(key, round);
    this.#next.set(key, next);
    return next;
  }

  async #runNext(key: string, round: () => Promise<T>): Promise<T> {
    await this.#running.get(key);
    await this.#slots.acquire();
    this.#next.delete(key);
    const { promise: madeWay, resolve: makeWay } = Promise.withResolvers<void>();
    const release = (): void => {
      this.#running.delete(key);
      this.#slots.release();
    };
    this.#running.set(key, madeWay.then(release));
    const cancel = this.#clock.after(HOLD_MS, makeWay);
    try {
      return await round();
    } finally {
      cancel();
      makeWay();
    }
  }
}
