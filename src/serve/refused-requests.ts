import type { BadRequestKind } from '../webhook/server/refusal.ts';
import type { Logger } from '../telemetry/logger.ts';

/** The lines of each kind in a minute; docs/observability.md tells of both limits. */
const LINES = 10;
const SUMMARY = 'invalid request rejected';
const MINUTE_MS = 60_000;

/**
 * Logs requests that hold no review, as any client can send them by the thousand: ten lines
 * a minute of each kind, then one that says how many more there were. Decisions don't come by here.
 */
export class RefusedRequests {
  readonly #log: Logger;
  /** Of each kind, in a minute that began with the first of any. */
  readonly #requests = new Map<BadRequestKind, number>();
  #timer: NodeJS.Timeout | undefined;

  constructor(log: Logger) {
    this.#log = log;
  }

  note(kind: BadRequestKind): void {
    this.#timer ??= setTimeout(() => this.close(), MINUTE_MS).unref();
    const requests = (this.#requests.get(kind) ?? 0) + 1;
    this.#requests.set(kind, requests);
    if (requests <= LINES) this.#log.warn({ kind, summary: SUMMARY }, 'refused what is no review');
  }

  /** Ends the minute: says what was left out. */
  close(): void {
    clearTimeout(this.#timer);
    this.#timer = undefined;
    for (const [kind, requests] of this.#requests) {
      const leftOut = requests - LINES;
      if (leftOut > 0)
        this.#log.warn({ kind, leftOut, summary: SUMMARY }, 'refused more of what is no review');
    }
    this.#requests.clear();
  }
}
