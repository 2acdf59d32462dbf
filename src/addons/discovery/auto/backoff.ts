const FIRST_MS = 10_000;
const LONGEST_MS = 3_600_000;

/** The growing pauses before a guard that somebody has deleted is made again, by the uid of its StatefulSet. */
export class Backoff {
  /** `untilMs` is null while the guard is there. */
  readonly #pauses = new Map<
    string,
    { readonly nextMs: number; readonly untilMs: number | null }
  >();

  /** Notes that it has its guard. */
  present(uid: string): void {
    this.#pauses.set(uid, { nextMs: this.#pauses.get(uid)?.nextMs ?? FIRST_MS, untilMs: null });
  }

  /** Notes that it has none; true: it had one, and has to wait. */
  missing(uid: string): boolean {
    const pause = this.#pauses.get(uid);
    if (pause?.untilMs === null) {
      const untilMs = performance.now() + pause.nextMs;
      this.#pauses.set(uid, { nextMs: Math.min(2 * pause.nextMs, LONGEST_MS), untilMs });
    }
    return this.leftMs(uid) > 0;
  }

  leftMs(uid: string): number {
    return Math.max(0, (this.#pauses.get(uid)?.untilMs ?? 0) - performance.now());
  }

  forget(uid: string): void {
    this.#pauses.delete(uid);
  }
}
