const INITIAL_DELAY_MS = 10_000;
const MAX_DELAY_MS = 3_600_000;

/** The exponential backoff before a guard that a user deleted is recreated, by uid of the StatefulSet or Service. */
export class Backoff {
  /**
   * `nextMs` is the delay to apply after the next deletion. `untilMs` is the `performance.now()` time at which the
   * current delay ends, or null while the guard exists.
   */
  readonly #delays = new Map<string, { readonly nextMs: number; readonly untilMs: number | null }>();

  /** Records that the etcd has its guard. */
  recordPresent(uid: string): void {
    this.#delays.set(uid, {
      nextMs: this.#delays.get(uid)?.nextMs ?? INITIAL_DELAY_MS,
      untilMs: null,
    });
  }

  /** Records that the etcd has no guard. Returns true if it had one and the delay is not over yet. */
  recordMissing(uid: string): boolean {
    const delay = this.#delays.get(uid);
    if (delay?.untilMs === null) {
      const untilMs = performance.now() + delay.nextMs;
      this.#delays.set(uid, { nextMs: Math.min(2 * delay.nextMs, MAX_DELAY_MS), untilMs });
    }
    return this.getRemainingMs(uid) > 0;
  }

  /** Returns the time until the guard may be created again. */
  getRemainingMs(uid: string): number {
    return Math.max(0, (this.#delays.get(uid)?.untilMs ?? 0) - performance.now());
  }

  forget(uid: string): void {
    this.#delays.delete(uid);
  }
}
