const INITIAL_BACKOFF_MS = 10_000;
const MAX_BACKOFF_MS = 300_000;

/** Backs off when another client keeps undoing our writes. */
export class WriteBackoff {
  readonly #burst: number;
  readonly #monotonicMs: () => number;
  #count = 0;
  #lastMs = -Infinity;

  /** Allows `burst` writes at once, then backs off exponentially. Resets after a long time without writes. */
  constructor(burst: number, monotonicMs: () => number) {
    this.#burst = burst;
    this.#monotonicMs = monotonicMs;
  }

  get mayWrite(): boolean {
    const elapsedMs = this.#monotonicMs() - this.#lastMs;
    if (elapsedMs >= 3 * MAX_BACKOFF_MS) this.#count = 0;
    const backoffMs = Math.min(
      MAX_BACKOFF_MS,
      INITIAL_BACKOFF_MS * 2 ** (this.#count - this.#burst),
    );
    return this.#count < this.#burst || elapsedMs >= backoffMs;
  }

  recordWrite(): void {
    this.#count += 1;
    this.#lastMs = this.#monotonicMs();
  }
}
