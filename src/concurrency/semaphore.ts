import { onAbort } from './abort.ts';

/** A counting semaphore. Waiters are served in FIFO order. */
export class Semaphore {
  #permits: number;
  readonly #waiters = new Set<() => void>();

  constructor(count: number) {
    this.#permits = count;
  }

  /** Runs `work` while holding a permit. */
  async run<T>(work: () => Promise<T>): Promise<T> {
    await this.acquire();
    try {
      return await work();
    } finally {
      this.release();
    }
  }

  /**
   * Waits for a permit. If the signal aborts first, rejects with its reason and takes no permit.
   */
  async acquire(signal?: AbortSignal): Promise<void> {
    signal?.throwIfAborted();
    if (this.#permits > 0) {
      this.#permits -= 1;
      return;
    }
    const { promise, resolve, reject } = Promise.withResolvers<void>();
    this.#waiters.add(resolve);
    const unsubscribe = onAbort(signal === undefined ? [] : [signal], (reason) => {
      // A waiter that already got its permit has left the set and must not be rejected.
      if (this.#waiters.delete(resolve)) reject(reason);
    });
    await promise.finally(unsubscribe);
  }

  release(): void {
    const [next] = this.#waiters;
    if (next === undefined) {
      this.#permits += 1;
    } else {
      this.#waiters.delete(next);
      next();
    }
  }
}
