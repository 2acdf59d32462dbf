const FIRST_MS = 10_000;
const LONGEST_MS = 3_600_000;

/** The exponential backoff before a guard that a user has deleted is created again. Keys are StatefulSet uids. */
export class Backoff {
  /** `nextMs` is the delay after the next deletion. `untilMs` ends the current delay, and is null while the guard exists. */
  readonly #pauses = new Map<
    string,
    { readonly nextMs: number; readonly untilMs: number | null }
  >();

  /** Records that the StatefulSet has its guard. */
  present(uid: string): void {
    this.#pauses.set(uid, { nextMs: this.#pauses.get(uid)?.nextMs ?? FIRST_MS, untilMs: null });
  }

  /** Records that the StatefulSet has no guard. Returns true if it had one and the delay is not over yet. */
  missing(uid: string): boolean {
    const pause = this.#pauses.get(uid);
    if (pause?.untilMs === null) {
      const untilMs = performance.now() + pause.nextMs;
      this.#pauses.set(uid, { nextMs: Math.min(2 * pause.nextMs, LONGEST_MS), untilMs });
    }
    return this.leftMs(uid) > 0;
  }

  /** Returns the time until the guard may be created again. */
  leftMs(uid: string): number {
    return Math.max(0, (this.#pauses.get(uid)?.untilMs ?? 0) - performance.now());
  }

  forget(uid: string): void {
    this.#pauses.delete(uid);
  }
}
