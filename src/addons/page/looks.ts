import { guardKey, type GuardName } from '../../cluster/guards/guard-name.ts';
import { withTimes, type Since } from '../../status/cluster-status.ts';
import type { Observation, StatusSource } from '../../status/observation.ts';
import { Semaphore } from '../../sharing/semaphore.ts';

/**
 * The result of the last attempt to observe a guard. If the observation and `failure` are both
 * null, the guard was removed.
 */
export interface LastLook {
  readonly look: Observation | null;
  /** The error message if the attempt failed. */
  readonly failure: string | null;
  /** When the attempt ended, in milliseconds since the epoch. */
  readonly atMs: number;
}

const AT_ONCE = 8;
const SECOND_MS = 1_000;
/** The cache size. The least recently used entry is evicted first. */
const REMEMBERED = 200;

interface CachedLook {
  last: LastLook | null;
  /** The conditions of the last successful observation. */
  conditions: readonly Since[];
  startedAt: number;
  running: Promise<void> | null;
}

/**
 * Observes guards on demand for the status page. Concurrent requests for a guard share one
 * observation, and a global rate limit protects etcd however many pages are requested.
 */
export class Looks {
  readonly #source: StatusSource;
  readonly #entries = new Map<string, CachedLook>();
  readonly #slots = new Semaphore(AT_ONCE);
  /**
   * The most recent start times (past or scheduled), oldest first: the rate limit's one-second
   * sliding window.
   */
  #starts: readonly number[] = [];
  #stopped = false;

  constructor(source: StatusSource) {
    this.#source = source;
  }

  get(guard: GuardName): LastLook | null {
    return this.#entries.get(guardKey(guard))?.last ?? null;
  }

  /** Observes each guard whose cached result is older than `maxAgeMs`. Never rejects. */
  async freshen(guards: readonly GuardName[], maxAgeMs: number): Promise<void> {
    await Promise.all(guards.map((guard) => this.#fresh(guard, maxAgeMs)));
  }

  /** Prevents further observations, including queued ones. */
  stop(): void {
    this.#stopped = true;
  }

  async #fresh(guard: GuardName, maxAgeMs: number): Promise<void> {
    const entry = this.#touched(guardKey(guard));
    const young = entry.last !== null && performance.now() - entry.startedAt < maxAgeMs;
    if (young && entry.running === null) return;
    entry.running ??= this.#look(guard, entry).finally(() => {
      entry.running = null;
    });
    await entry.running;
  }

  /** Returns the key's entry, creating it if needed, and marks it as most recently used. */
  #touched(key: string): CachedLook {
    const entry = this.#entries.get(key) ?? {
      last: null,
      conditions: [],
      startedAt: -Infinity,
      running: null,
    };
    this.#entries.delete(key);
    for (const [old, { running }] of this.#entries) {
      if (this.#entries.size < REMEMBERED) break;
      // Keep entries with a pending observation. Evicting one would queue it a second time.
      if (running === null) this.#entries.delete(old);
    }
    this.#entries.set(key, entry);
    return entry;
  }

  async #look(guard: GuardName, entry: CachedLook): Promise<void> {
    await this.#slots.run(async () => {
      await this.#turn();
      if (this.#stopped) return;
      entry.startedAt = performance.now();
      try {
        const seen = await this.#source.look(guard);
        // Carry over the transition times from earlier observations.
        const look = seen && { ...seen, status: withTimes(seen.status, entry.conditions) };
        entry.conditions = look?.status.conditions ?? [];
        entry.last = { look, failure: null, atMs: Date.now() };
      } catch (error) {
        const failure = error instanceof Error ? error.message : 'it could not be looked at';
        entry.last = { look: null, failure, atMs: Date.now() };
      }
    });
  }

  /** Resolves when the rate limit allows another observation. */
  async #turn(): Promise<void> {
    const now = performance.now();
    const { looksPerSecond } = this.#source;
    const at = Math.max(now, (this.#starts.at(-looksPerSecond) ?? -Infinity) + SECOND_MS);
    this.#starts = [...this.#starts, at].slice(-looksPerSecond);
    if (at > now) await new Promise((resolve) => setTimeout(resolve, at - now).unref());
  }
}
