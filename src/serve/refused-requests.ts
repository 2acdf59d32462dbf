import type { BadRequestKind } from '../webhook/server/refusal.ts';
import type { Logger } from '../telemetry/logger.ts';

/** Log lines per minute for each kind of rejection, as documented in docs/observability.md. */
const LINES = 10;
const SUMMARY = 'invalid request rejected';
const MINUTE_MS = 60_000;

/**
 * Rate-limits the logging of invalid requests, which any client can send by the thousand: ten lines per minute
 * and kind, then one line with the number suppressed. Decisions are not logged here.
 */
export class RefusedRequests {
  readonly #log: Logger;
  /** Requests per kind in the current minute, which starts with the first request of any kind. */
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

  /** Ends the current minute and logs how many lines were suppressed. */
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
