import { toObjectKey, type NamespacedName } from '../../kubernetes/guards/names.ts';
import { withTransitionTimes, type ConditionTransition } from '../../status/cluster-status.ts';
import type { Observation, StatusSource } from '../../status/observation.ts';
import { Semaphore } from '../../concurrency/semaphore.ts';
import { logIfUnexpected, type Logger } from '../../telemetry/logger.ts';
import { getSafeMessage } from '../../text/error.ts';

/**
 * The result of the last attempt to observe a guard, that is, to ask its etcd and dry-run the deletion of each pod.
 * If `observation` and `failure` are both null, the guard was removed.
 */
export interface ObservationResult {
  readonly observation: Observation | null;
  /** The error message if the attempt failed. */
  readonly failure: string | null;
  /** When the attempt ended, in milliseconds since the epoch. */
  readonly atMs: number;
}

const MAX_CONCURRENCY = 8;
const SECOND_MS = 1_000;
/** The cache size. The least recently used entry is evicted first. */
const MAX_ENTRIES = 200;

interface CacheEntry {
  last: ObservationResult | null;
  /** The conditions of the last successful observation. */
  conditions: readonly ConditionTransition[];
  /** When the last observation started, by `performance.now()`; -Infinity before the first. */
  startedAt: number;
  /** The observation that is queued or in progress, if any. */
  running: Promise<void> | null;
}

/**
 * Observes guards on demand for the status page. Concurrent requests for a guard share one
 * observation, and a global rate limit protects etcd however many pages are requested.
 */
export class ObservationCache {
  readonly #source: StatusSource;
  readonly #log: Logger;
  readonly #entries = new Map<string, CacheEntry>();
  readonly #semaphore = new Semaphore(MAX_CONCURRENCY);
  /**
   * The most recent start times (past or scheduled), oldest first: the rate limit's one-second
   * sliding window.
   */
  #startTimes: readonly number[] = [];
  #stopped = false;

  constructor(source: StatusSource, log: Logger) {
    this.#source = source;
    this.#log = log;
  }

  get(guard: NamespacedName): ObservationResult | null {
    return this.#entries.get(toObjectKey(guard))?.last ?? null;
  }

  /** Observes each guard whose cached result is older than `maxAgeMs`. Never rejects. */
  async refresh(guards: readonly NamespacedName[], maxAgeMs: number): Promise<void> {
    await Promise.all(guards.map((guard) => this.#refreshGuard(guard, maxAgeMs)));
  }

  /** Prevents further observations, including queued ones. */
  stop(): void {
    this.#stopped = true;
  }

  async #refreshGuard(guard: NamespacedName, maxAgeMs: number): Promise<void> {
    const entry = this.#touch(toObjectKey(guard));
    const isFresh = entry.last !== null && performance.now() - entry.startedAt < maxAgeMs;
    if (isFresh && entry.running === null) return;
    entry.running ??= this.#observe(guard, entry).finally(() => {
      entry.running = null;
    });
    await entry.running;
  }

  /** Returns the key's entry, creating it if needed, and marks it as most recently used. */
  #touch(key: string): CacheEntry {
    const entry = this.#entries.get(key) ?? {
      last: null,
      conditions: [],
      startedAt: -Infinity,
      running: null,
    };
    this.#entries.delete(key);
    for (const [oldKey, { running }] of this.#entries) {
      if (this.#entries.size < MAX_ENTRIES) break;
      // Keep entries with a pending observation. Without the entry, the next refresh would queue a second observation.
      if (running === null) this.#entries.delete(oldKey);
    }
    this.#entries.set(key, entry);
    return entry;
  }

  async #observe(guard: NamespacedName, entry: CacheEntry): Promise<void> {
    await this.#semaphore.run(async () => {
      await this.#waitForRateLimit();
      if (this.#stopped) return;
      entry.startedAt = performance.now();
      try {
        const observed = await this.#source.observe(guard);
        // Carry over the transition times from earlier observations.
        const observation = observed && {
          ...observed,
          status: withTransitionTimes(observed.status, entry.conditions),
        };
        entry.conditions = observation?.status.conditions ?? [];
        entry.last = { observation, failure: null, atMs: Date.now() };
      } catch (error) {
        logIfUnexpected(this.#log, error);
        const failure = error instanceof Error ? getSafeMessage(error) : 'its state could not be read';
        entry.last = { observation: null, failure, atMs: Date.now() };
      }
    });
  }

  /** Resolves when the rate limit allows another observation. */
  async #waitForRateLimit(): Promise<void> {
    const now = performance.now();
    const { observationsPerSecond } = this.#source;
    const startAt = Math.max(now, (this.#startTimes.at(-observationsPerSecond) ?? -Infinity) + SECOND_MS);
    this.#startTimes = [...this.#startTimes, startAt].slice(-observationsPerSecond);
    if (startAt > now) await new Promise((resolve) => setTimeout(resolve, startAt - now).unref());
  }
}
