const FIRST_MS = 10_000;
const LONGEST_MS = 300_000;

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
    const sinceMs = this.#monotonicMs() - this.#lastMs;
    if (sinceMs >= 3 * LONGEST_MS) this.#count = 0;
    const pauseMs = Math.min(LONGEST_MS, FIRST_MS * 2 ** (this.#count - this.#burst));
    return this.#count < this.#burst || sinceMs >= pauseMs;
  }

  written(): void {
    this.#count += 1;
    this.#lastMs = this.#monotonicMs();
  }
}
