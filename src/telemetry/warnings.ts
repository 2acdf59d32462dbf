import { ExpiringCache } from '../concurrency/expiring-cache.ts';
import type { Logger } from './logger.ts';

/** How often a warning is repeated while its cause lasts. */
const REPEAT_MS = 10 * 60_000;

/** Throttles warnings: the same failure is logged once per REPEAT_MS. */
export class WarningThrottle {
  readonly #log: Logger;
  readonly #logged = new ExpiringCache<Set<string>>(REPEAT_MS);

  constructor(log: Logger) {
    this.#log = log;
  }

  /** Logs a warning unless it was logged recently. `subject` names what failed, and is logged in the field `about`. */
  warn(subject: string, message: string, error: Error & { readonly code: string }): void {
    const key = `${error.code} ${message}`;
    const loggedKeys = this.#logged.get(subject, () => new Set());
    if (loggedKeys.has(key)) return;
    loggedKeys.add(key);
    this.#log.warn({ about: subject, err: error }, message);
  }

  /** Forgets the warnings about this subject, so that its next failure is logged at once. */
  reset(subject: string): void {
    this.#logged.delete(subject);
  }
}
