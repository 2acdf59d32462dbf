import { ExpiringCache } from '../sharing/expiring-cache.ts';
import type { Logger } from './logger.ts';

/** How often a warning is repeated while its cause lasts. */
const REPEAT_MS = 10 * 60_000;

/** Throttles warnings: the same failure is logged once per REPEAT_MS. */
export class Warnings {
  readonly #log: Logger;
  readonly #last = new ExpiringCache<Set<string>>(REPEAT_MS);

  constructor(log: Logger) {
    this.#log = log;
  }

  warn(about: string, message: string, error: Error & { readonly code: string }): void {
    const said = `${error.code} ${message}`;
    const before = this.#last.get(about, () => new Set());
    if (before.has(said)) return;
    before.add(said);
    this.#log.warn({ about, err: error }, message);
  }

  over(about: string): void {
    this.#last.delete(about);
  }
}
