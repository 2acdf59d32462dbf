const INITIAL_BACKOFF_MS = 10_000;
const MAX_BACKOFF_MS = 300_000;

/** Backs off when another client keeps undoing our writes. */
export class WriteBackoff {
  readonly #burst: number;
  readonly #monotonicMs: () => number;
  #writeCount = 0;
  #lastWriteMs = -Infinity;

  /** Allows `burst` writes at once, then backs off exponentially. Resets after a long time without writes. */
  constructor(burst: number, monotonicMs: () => number) {
    this.#burst = burst;
    this.#monotonicMs = monotonicMs;
  }

  get mayWrite(): boolean {
    const elapsedMs = this.#monotonicMs() - this.#lastWriteMs;
    if (elapsedMs >= 3 * MAX_BACKOFF_MS) this.#writeCount = 0;
    const backoffMs = Math.min(MAX_BACKOFF_MS, INITIAL_BACKOFF_MS * 2 ** (this.#writeCount - this.#burst));
    return this.#writeCount < this.#burst || elapsedMs >= backoffMs;
  }

  recordWrite(): void {
    this.#writeCount += 1;
    this.#lastWriteMs = this.#monotonicMs();
  }
}
