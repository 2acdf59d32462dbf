import { hostname } from 'node:os';
import type { NewEvent } from '../../webhook/admission/events.ts';
import type { ObjectReference } from '../../webhook/admission/guard-source.ts';
import { WorkQueue } from '../../sharing/work-queue.ts';
import { ApiError, isTransient, type KubernetesApi, onApiError } from '../api/api.ts';
import { eventObject, eventPatch, newEventName, type Series } from './event-object.ts';
import { eventsIn } from '../api/resources.ts';

/** Is notified about Events that can't be written. */
interface EventsObserver {
  /** Called when writes begin to fail, at most once a minute. */
  onFailing(error: unknown): void;
  /** Called on the first successful write after `onFailing`. */
  onWrittenAgain(): void;
  /** Called for each dropped Event, with the total dropped so far. */
  onDropped(newEvent: NewEvent, dropped: number): void;
}

interface QueuedSeries {
  series: Series;
  /** The count that the API server has stored, or 0 if it does not have this Event. */
  written: number;
  /** The number of occurrences since the series was last written or dropped. */
  waiting: number;
  /** The backoff after the next write. It doubles with each write. */
  gapMs: number;
  /** When the current backoff ends. */
  dueMs: number;
  failures: number;
}

const WRITE_MS = 5_000;
const AT_ONCE = 2;
const SPEAK_EVERY_MS = 60_000;
const FIRST_GAP_MS = 5_000;
const LONGEST_GAP_MS = 60_000;
/** The maximum number of attempts while failures are transient. */
const ATTEMPTS = 10;
/** The maximum number of Events that wait to be written. Further ones are dropped. */
export const MOST_WAITING = 256;
/** The maximum number of series that are remembered for aggregation. The least recently used are evicted. */
const MOST_KEPT = 1_024;

/**
 * Writes Kubernetes Events in the background, so recording never blocks or fails. Repeated occurrences update the
 * existing Event, with a backoff.
 */
export class Events {
  readonly #api: KubernetesApi;
  readonly #observer: EventsObserver;
  readonly #instance: string;
  // Writes never start inside `recordEvent`, so that the review's response goes out first.
  readonly #queue = new WorkQueue((key) => this.#write(key), { concurrency: AT_ONCE });
  /** The series by object, reason and type, least recently used first. */
  readonly #kept = new Map<string, QueuedSeries>();
  #closing = false;
  #dropped = 0;
  #failing = false;
  #spokeMs = -Infinity;

  /** The default instance includes the pid, because replicas on one machine share a host name. */
  constructor(
    api: KubernetesApi,
    observer: EventsObserver,
    instance = `${hostname()}_${process.pid}`,
  ) {
    this.#api = api;
    this.#observer = observer;
    this.#instance = instance;
  }

  recordEvent(newEvent: NewEvent): void {
    for (const on of newEvent.about) {
      if (this.#closing || !this.#note(on, newEvent)) this.#drop(newEvent);
    }
  }

  /** Flushes the pending Events within the timeout, and accepts no new ones. Never rejects. */
  async close(withinMs: number): Promise<void> {
    this.#closing = true;
    await this.#queue.close(withinMs);
  }

  /** Adds the occurrence to its series. Returns false if the queue is full. */
  #note(on: ObjectReference, newEvent: NewEvent): boolean {
    const { kind, namespace, name, uid } = on;
    const { type, reason } = newEvent;
    const key = [kind, namespace, name, uid, type, reason].join('/');
    const lastMs = Date.now();
    const kept = this.#kept.get(key) ?? {
      series: { name: newEventName(on), on, newEvent, firstMs: lastMs, lastMs, count: 0 },
      written: 0,
      waiting: 0,
      gapMs: FIRST_GAP_MS,
      dueMs: 0,
      failures: 0,
    };
    if (!isWaiting(kept) && [...this.#kept.values()].filter(isWaiting).length >= MOST_WAITING) {
      return false;
    }
    kept.series = { ...kept.series, newEvent, lastMs, count: kept.series.count + 1 };
    kept.waiting += 1;
    this.#keep(key, kept);
    this.#queue.add(key);
    return true;
  }

  #keep(key: string, kept: QueuedSeries): void {
    this.#kept.delete(key);
    this.#kept.set(key, kept);
    for (const [oldest, one] of this.#kept) {
      if (this.#kept.size <= MOST_KEPT) return;
      if (isWaiting(one)) continue;
      this.#kept.delete(oldest);
      this.#queue.forget(oldest);
    }
  }

  /** Writes the series, and returns the milliseconds until it may be written again. */
  async #write(key: string): Promise<number> {
    const kept = this.#kept.get(key);
    if (kept === undefined || !isWaiting(kept)) {
      this.#queue.forget(key);
      return 0;
    }
    // Reset the backoff after a long quiet period.
    if (performance.now() - kept.dueMs >= LONGEST_GAP_MS) kept.gapMs = FIRST_GAP_MS;
    const { gapMs, waiting } = kept;
    if (await this.#isOver(kept)) kept.waiting -= waiting;
    kept.gapMs = Math.min(gapMs * 2, LONGEST_GAP_MS);
    kept.dueMs = performance.now() + gapMs;
    return gapMs;
  }

  /** Tries to write the series. Returns true if it was written or dropped, and false if it should be retried. */
  async #isOver(kept: QueuedSeries): Promise<boolean> {
    try {
      await this.#put(kept);
      this.#succeeded();
    } catch (error) {
      this.#failed(error);
      kept.failures += 1;
      const isUnclear = error instanceof ApiError && isTransient(error);
      // There is no time for a retry during shutdown.
      if (isUnclear && kept.failures < ATTEMPTS && !this.#closing) return false;
      this.#drop(kept.series.newEvent);
    }
    kept.failures = 0;
    return true;
  }

  async #put(kept: QueuedSeries): Promise<void> {
    let sent = kept.series;
    if (kept.written > 0 && !(await this.#patch(sent))) {
      // Events expire after about an hour. The new one counts only the occurrences that the old one did not.
      const count = kept.series.count - kept.written;
      sent = { ...kept.series, name: newEventName(sent.on), firstMs: sent.lastMs, count };
      kept.series = sent;
      kept.written = 0;
    }
    if (kept.written === 0) await this.#create(sent);
    kept.written = sent.count;
  }

  async #create(series: Series): Promise<void> {
    const resource = eventsIn(series.on.namespace);
    try {
      await this.#api.create(resource, eventObject(series, this.#instance), WRITE_MS);
    } catch (error) {
      // The Event already exists if the response to the previous attempt was lost.
      const exists = error instanceof ApiError && error.code === 'exists';
      if (!exists || !(await this.#patch(series))) throw error;
    }
  }

  /** Updates the Event. Returns false if it no longer exists. */
  async #patch(series: Series): Promise<boolean> {
    const resource = eventsIn(series.on.namespace);
    const patching = this.#api.patch(resource, series.name, eventPatch(series), {
      withinMs: WRITE_MS,
    });
    return patching.then(() => true, onApiError(false, 'not-found'));
  }

  #drop(newEvent: NewEvent): void {
    this.#dropped += 1;
    this.#observer.onDropped(newEvent, this.#dropped);
  }

  #failed(error: unknown): void {
    const nowMs = performance.now();
    if (this.#failing || nowMs - this.#spokeMs < SPEAK_EVERY_MS) return;
    this.#failing = true;
    this.#spokeMs = nowMs;
    this.#observer.onFailing(error);
  }

  #succeeded(): void {
    if (!this.#failing) return;
    this.#failing = false;
    this.#observer.onWrittenAgain();
  }
}

function isWaiting({ waiting }: QueuedSeries): boolean {
  return waiting > 0;
}
