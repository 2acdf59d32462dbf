import type { Write } from './counts.ts';
import { callEtcd } from './gateway.ts';

/** Low, since the writes of all clusters together must leave a slow machine with two CPUs some idle time. */
export const WRITES_PER_SECOND = 24;
const INTERVAL_MS = 1_000 / WRITES_PER_SECOND;
const VALUE = btoa('x'.repeat(100));

/**
 * Writes numbered keys at a fixed rate, whether or not earlier writes have been answered, and to each ready member in
 * turn, as through a Service. No write is tried twice.
 */
export class Writer {
  readonly #prefix: string;
  readonly #listReadyUrls: () => readonly string[];
  readonly #startMs = performance.now();
  readonly #writes: Promise<Write>[] = [];
  readonly #timer = setInterval(() => this.#sendDue(), INTERVAL_MS);

  constructor(prefix: string, listReadyUrls: () => readonly string[]) {
    this.#prefix = prefix;
    this.#listReadyUrls = listReadyUrls;
  }

  /** Returns all writes in the order in which they were due, once each has succeeded or failed. */
  stop(): Promise<Write[]> {
    clearInterval(this.#timer);
    return Promise.all(this.#writes);
  }

  /** Returns the writes that were due from that time until now, once each has succeeded or failed. */
  listWritesSince(startMs: number): Promise<Write[]> {
    // After a stall of this process the timer may not have caught up yet.
    this.#sendDue();
    const first = Math.floor((startMs - this.#startMs) / INTERVAL_MS);
    return Promise.all(this.#writes.slice(Math.max(0, first)));
  }

  #sendDue(): void {
    const due = (performance.now() - this.#startMs) / INTERVAL_MS;
    while (this.#writes.length < due) this.#writes.push(this.#send(this.#writes.length));
  }

  async #send(number: number): Promise<Write> {
    const write = { key: `${this.#prefix}${number}`, dueMs: this.#startMs + number * INTERVAL_MS };
    const urls = this.#listReadyUrls();
    const url = urls[number % urls.length];
    if (url === undefined) return { ...write, acknowledgedMs: null };
    return callEtcd(url, 'kv/put', { key: btoa(write.key), value: VALUE }).then(
      () => ({ ...write, acknowledgedMs: performance.now() }),
      () => ({ ...write, acknowledgedMs: null }),
    );
  }
}
