import { Semaphore } from './semaphore.ts';

/** When a key is worked on again. */
export interface QueueTiming {
  /** After a change, for what comes right after it. */
  readonly settleMs: number;
  /** Between the beginnings of two runs for one key, whatever happens. */
  readonly spacingMs: number;
  /** Runs at once, over all keys. */
  readonly concurrency: number;
}

interface WorkItem {
  readonly key: string;
  timer?: NodeJS.Timeout;
  /** When it is to run next, also while it runs. */
  dueAt: number;
  startedAt: number;
  state: 'waiting' | 'queued' | 'running';
}

/**
 * Runs work for many keys: never twice at once for one, few at once over all, and again as soon as
 * each run says. First come, first served, so that a few busy keys don't starve the others.
 */
export class WorkQueue {
  readonly #work: (key: string) => Promise<number>;
  readonly #timing: QueueTiming;
  readonly #entries = new Map<string, WorkItem>();
  readonly #slots: Semaphore;
  /** Those that are queued or run. */
  #busy = 0;
  #closing = false;
  #onIdle: () => void = () => undefined;

  /** `work` never rejects, and resolves with the milliseconds until its key is due again. */
  constructor(
    work: (key: string) => Promise<number>,
    { settleMs = 0, spacingMs = 0, concurrency = 1 }: Partial<QueueTiming> = {},
  ) {
    this.#work = work;
    this.#timing = { settleMs, spacingMs, concurrency };
    this.#slots = new Semaphore(concurrency);
  }

  /** There is work for this key, which waits for the next run if there is to be one anyway. */
  add(key: string): void {
    if (!this.#entries.has(key)) this.changed(key);
  }

  /** Something of this key has changed. */
  changed(key: string): void {
    const entry = this.#entries.get(key) ?? this.#added(key);
    const { settleMs, spacingMs } = this.#timing;
    this.#schedule(entry, Math.max(performance.now() + settleMs, entry.startedAt + spacingMs));
  }

  /** There is no more work for it; what runs now comes to its end. */
  forget(key: string): void {
    clearTimeout(this.#entries.get(key)?.timer);
    this.#entries.delete(key);
  }

  clear(): void {
    for (const key of this.#entries.keys()) this.forget(key);
  }

  /** From now on nothing waits until it is due. Resolves when all is done, or after so long. */
  async close(withinMs: number): Promise<void> {
    this.#closing = true;
    for (const entry of this.#entries.values()) {
      if (entry.state === 'waiting') this.#enqueue(entry);
    }
    if (this.#busy === 0) return;
    const { promise, resolve } = Promise.withResolvers<void>();
    this.#onIdle = resolve;
    const timer = setTimeout(resolve, withinMs);
    await promise;
    clearTimeout(timer);
  }

  #added(key: string): WorkItem {
    const entry: WorkItem = { key, dueAt: Infinity, startedAt: -Infinity, state: 'waiting' };
    this.#entries.set(key, entry);
    return entry;
  }

  /** Has it run at that time, unless it is due earlier. */
  #schedule(entry: WorkItem, at: number): void {
    if (entry.state === 'queued' || at >= entry.dueAt) return;
    entry.dueAt = at;
    if (entry.state === 'running') return;
    if (this.#closing) return this.#enqueue(entry);
    clearTimeout(entry.timer);
    const ms = Math.max(0, at - performance.now());
    entry.timer = setTimeout(() => this.#enqueue(entry), ms).unref();
  }

  #enqueue(entry: WorkItem): void {
    clearTimeout(entry.timer);
    entry.state = 'queued';
    this.#busy += 1;
    void this.#slots
      .run(() => this.#run(entry))
      .finally(() => {
        this.#busy -= 1;
        if (this.#busy === 0) this.#onIdle();
      });
  }

  async #run(entry: WorkItem): Promise<void> {
    const isForgotten = (): boolean => this.#entries.get(entry.key) !== entry;
    if (isForgotten()) return;
    entry.state = 'running';
    entry.dueAt = Infinity;
    entry.startedAt = performance.now();
    const nextMs = await this.#work(entry.key);
    if (isForgotten()) return;
    const at = Math.min(entry.dueAt, performance.now() + nextMs);
    entry.state = 'waiting';
    entry.dueAt = Infinity;
    this.#schedule(entry, at);
  }
}
