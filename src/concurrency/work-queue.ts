import { Semaphore } from './semaphore.ts';
import { yieldWhileBusy, type IsBusy } from './yield.ts';

/** Timing and concurrency limits of a WorkQueue. */
export interface QueueTiming {
  /** The delay after a change, so that a burst of changes causes one run. */
  readonly debounceMs: number;
  /** After a run for a key has started, a change does not cause another run for that key within this time. */
  readonly minIntervalMs: number;
  /** The maximum number of concurrent runs across all keys. */
  readonly concurrency: number;
}

interface WorkItem {
  readonly key: string;
  timer?: NodeJS.Timeout;
  /** The time of the next run, or Infinity if none is scheduled. May be set while the item is running. */
  dueAt: number;
  /** When the last run started, or -Infinity before the first run. */
  startedAt: number;
  /** An item is `waiting` until it is due, and then `queued` until the concurrency limit lets it run. */
  state: 'waiting' | 'queued' | 'running';
  /** True if the key was removed during a run. The item is kept until the run ends, so that runs don't overlap. */
  isForgotten?: boolean;
}

/**
 * A keyed work queue. A key is never processed concurrently with itself, total concurrency is
 * limited, and each run returns the delay until its next run. Keys are served in FIFO order, so a
 * few busy keys cannot starve the others.
 */
export class WorkQueue {
  readonly #work: (key: string) => Promise<number>;
  readonly #timing: QueueTiming;
  readonly #isBusy: IsBusy;
  readonly #entries = new Map<string, WorkItem>();
  readonly #semaphore: Semaphore;
  /** The number of items that are queued or running. */
  #activeCount = 0;
  #closing = false;
  #onIdle: () => void = () => undefined;

  /**
   * `work` must not reject. It resolves with the milliseconds until its key is due again. Runs are postponed, for a
   * limited time, while `isBusy` returns true.
   */
  constructor(
    work: (key: string) => Promise<number>,
    { debounceMs = 0, minIntervalMs = 0, concurrency = 1 }: Partial<QueueTiming> = {},
    isBusy: IsBusy = () => false,
  ) {
    this.#isBusy = isBusy;
    this.#work = work;
    this.#timing = { debounceMs, minIntervalMs, concurrency };
    this.#semaphore = new Semaphore(concurrency);
  }

  /** Schedules the key, unless the queue already has it. */
  add(key: string): void {
    const entry = this.#entries.get(key);
    if (entry === undefined || entry.isForgotten === true) this.markChanged(key);
  }

  /** Schedules a run for the key soon, because its object has changed. */
  markChanged(key: string): void {
    const entry = this.#entries.get(key) ?? this.#createEntry(key);
    entry.isForgotten = false;
    const { debounceMs, minIntervalMs } = this.#timing;
    this.#schedule(entry, Math.max(performance.now() + debounceMs, entry.startedAt + minIntervalMs));
  }

  /** Removes the key. A run in progress continues. If the key is added again, the next run starts after that run. */
  forget(key: string): void {
    const entry = this.#entries.get(key);
    clearTimeout(entry?.timer);
    if (entry?.state === 'running') {
      entry.isForgotten = true;
      entry.dueAt = Infinity;
    } else {
      this.#entries.delete(key);
    }
  }

  clear(): void {
    for (const key of this.#entries.keys()) this.forget(key);
  }

  /** Runs all waiting items immediately. Resolves when the queue is idle or the timeout expires. */
  async close(timeoutMs: number): Promise<void> {
    this.#closing = true;
    for (const entry of this.#entries.values()) {
      if (entry.state === 'waiting') this.#enqueue(entry);
    }
    if (this.#activeCount === 0) return;
    const { promise, resolve } = Promise.withResolvers<void>();
    this.#onIdle = resolve;
    const timer = setTimeout(resolve, timeoutMs);
    await promise;
    clearTimeout(timer);
  }

  #createEntry(key: string): WorkItem {
    const entry: WorkItem = { key, dueAt: Infinity, startedAt: -Infinity, state: 'waiting' };
    this.#entries.set(key, entry);
    return entry;
  }

  /** Schedules the item for the given time, unless it is already due earlier. */
  #schedule(entry: WorkItem, dueAt: number): void {
    if (entry.state === 'queued' || dueAt >= entry.dueAt) return;
    entry.dueAt = dueAt;
    if (entry.state === 'running') return;
    if (this.#closing) return this.#enqueue(entry);
    clearTimeout(entry.timer);
    const delayMs = Math.max(0, dueAt - performance.now());
    entry.timer = setTimeout(() => this.#enqueue(entry), delayMs).unref();
  }

  #enqueue(entry: WorkItem): void {
    clearTimeout(entry.timer);
    entry.state = 'queued';
    this.#activeCount += 1;
    void this.#semaphore
      .run(() => this.#run(entry))
      .finally(() => {
        this.#activeCount -= 1;
        if (this.#activeCount === 0) this.#onIdle();
      });
  }

  async #run(entry: WorkItem): Promise<void> {
    if (this.#isBusy()) await yieldWhileBusy(this.#isBusy, entry.dueAt);
    // The key was removed while the item was queued.
    if (this.#entries.get(entry.key) !== entry) return;
    entry.state = 'running';
    entry.dueAt = Infinity;
    entry.startedAt = performance.now();
    const nextMs = await this.#work(entry.key);
    if (entry.isForgotten === true) {
      this.#entries.delete(entry.key);
      return;
    }
    const dueAt = Math.min(entry.dueAt, performance.now() + nextMs);
    entry.state = 'waiting';
    entry.dueAt = Infinity;
    this.#schedule(entry, dueAt);
  }
}
