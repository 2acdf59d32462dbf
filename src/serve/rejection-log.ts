import type { RejectionKind } from '../webhook/server/rejection.ts';
import type { Logger } from '../telemetry/logger.ts';

/** Log lines per minute for each kind of rejection, as documented in docs/reference/observability.md. */
const MAX_LINES_PER_MINUTE = 10;
/** Log queries match the two messages below, so they keep their wording. This field says it more plainly. */
const SUMMARY = 'invalid request rejected';
const MINUTE_MS = 60_000;

/**
 * Rate-limits the logging of invalid requests, which any client can send by the thousand: ten lines per minute
 * and kind, then one line with the number suppressed. Decisions are not logged here.
 */
export class RejectionLog {
  readonly #log: Logger;
  /** Requests per kind in the current minute, which starts with the first request of any kind. */
  readonly #counts = new Map<RejectionKind, number>();
  #timer: NodeJS.Timeout | undefined;

  constructor(log: Logger) {
    this.#log = log;
  }

  record(kind: RejectionKind): void {
    this.#timer ??= setTimeout(() => this.flush(), MINUTE_MS).unref();
    const count = (this.#counts.get(kind) ?? 0) + 1;
    this.#counts.set(kind, count);
    if (count <= MAX_LINES_PER_MINUTE) this.#log.warn({ kind, summary: SUMMARY }, 'refused what is no review');
  }

  /** Ends the current minute and logs how many lines were suppressed. */
  flush(): void {
    clearTimeout(this.#timer);
    this.#timer = undefined;
    for (const [kind, count] of this.#counts) {
      const leftOut = count - MAX_LINES_PER_MINUTE;
      if (leftOut > 0) this.#log.warn({ kind, leftOut, summary: SUMMARY }, 'refused more of what is no review');
    }
    this.#counts.clear();
  }
}
