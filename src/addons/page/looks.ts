import { guardKey, type GuardName } from '../../cluster/guards/guard-name.ts';
import { withTimes, type Since } from '../../status/cluster-status.ts';
import type { Observation, StatusSource } from '../../status/observation.ts';
import { Semaphore } from '../../sharing/semaphore.ts';

/** The last look at a guard; both null: it has gone. */
export interface LastLook {
  readonly look: Observation | null;
  /** Why there is none, a sentence. */
  readonly failure: string | null;
  /** When it ended, milliseconds since the epoch. */
  readonly atMs: number;
}

const AT_ONCE = 8;
const SECOND_MS = 1_000;
/** The least recently used goes first. */
const REMEMBERED = 200;

interface CachedLook {
  last: LastLook | null;
  /** Of the last look that was one. */
  conditions: readonly Since[];
  startedAt: number;
  running: Promise<void> | null;
}

/**
 * Looks at guards while the page is open: each at most once at a time for all who watch, and
 * all together no more often than is fair to etcd, however many pages are asked for.
 */
export class Looks {
  readonly #source: StatusSource;
  readonly #entries = new Map<string, CachedLook>();
  readonly #slots = new Semaphore(AT_ONCE);
  /** When the last looks began or will, oldest first: as many as may begin within a second. */
  #starts: readonly number[] = [];
  #stopped = false;

  constructor(source: StatusSource) {
    this.#source = source;
  }

  get(guard: GuardName): LastLook | null {
    return this.#entries.get(guardKey(guard))?.last ?? null;
  }

  /** Resolves once each has been looked at that has no look younger than `maxAgeMs`; never rejects. */
  async freshen(guards: readonly GuardName[], maxAgeMs: number): Promise<void> {
    await Promise.all(guards.map((guard) => this.#fresh(guard, maxAgeMs)));
  }

  /** No further looks begin, also of those that are queued. */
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

  /** The map is in the order in which guards were last asked for. */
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
      // One that waits for its turn is still wanted: forgotten, it would be put into the queue again.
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
        // With the times of changes that only earlier looks have seen.
        const look = seen && { ...seen, status: withTimes(seen.status, entry.conditions) };
        entry.conditions = look?.status.conditions ?? [];
        entry.last = { look, failure: null, atMs: Date.now() };
      } catch (error) {
        const failure = error instanceof Error ? error.message : 'it could not be looked at';
        entry.last = { look: null, failure, atMs: Date.now() };
      }
    });
  }

  /** Resolves once another look may begin. */
  async #turn(): Promise<void> {
    const now = performance.now();
    const { looksPerSecond } = this.#source;
    const at = Math.max(now, (this.#starts.at(-looksPerSecond) ?? -Infinity) + SECOND_MS);
    this.#starts = [...this.#starts, at].slice(-looksPerSecond);
    if (at > now) await new Promise((resolve) => setTimeout(resolve, at - now).unref());
  }
}
