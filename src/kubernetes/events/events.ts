import { hostname } from 'node:os';
import type { NewEvent } from '../../webhook/admission/events.ts';
import type { ObjectReference } from '../../webhook/admission/guard-source.ts';
import { WorkQueue } from '../../concurrency/work-queue.ts';
import { ApiError, isTransient, type KubernetesApi, onApiError } from '../api/api.ts';
import { buildEvent, buildEventPatch, generateEventName, type EventSeries } from './event-object.ts';
import { eventsIn } from '../api/resources.ts';

/** Receives notifications about Events that can't be written. */
interface EventsObserver {
  /** Called when writes begin to fail, at most once a minute. */
  onFailing(error: unknown): void;
  /** Called on the first successful write after `onFailing`. */
  onWrittenAgain(): void;
  /** Called for each dropped Event, with the total dropped so far. */
  onDropped(newEvent: NewEvent, dropped: number): void;
}

/** The repeated occurrences of one Event, and the progress of writing them. */
interface QueuedSeries {
  series: EventSeries;
  /** The count of occurrences that the API server has stored, or 0 if it does not have this Event. */
  storedCount: number;
  /** The number of occurrences since the series was last written or dropped. */
  pendingCount: number;
  /** The backoff after the next write. It doubles with each write. */
  backoffMs: number;
  /** When the current backoff ends. */
  dueMs: number;
  /** The number of consecutive failed attempts to write the series. */
  failures: number;
}

const WRITE_TIMEOUT_MS = 5_000;
const CONCURRENCY = 2;
const FAILURE_REPORT_INTERVAL_MS = 60_000;
const INITIAL_BACKOFF_MS = 5_000;
const MAX_BACKOFF_MS = 60_000;
/** The maximum number of attempts while failures are transient. */
const MAX_ATTEMPTS = 10;
/** The maximum number of Events that wait to be written. Further ones are dropped. */
export const MAX_PENDING = 256;
/** The maximum number of series that are remembered for aggregation. The least recently used are evicted. */
const MAX_SERIES = 1_024;

/**
 * Writes Kubernetes Events in the background, so recording never blocks or fails. Repeated occurrences update the
 * existing Event, with a backoff.
 */
export class EventRecorder {
  readonly #api: KubernetesApi;
  readonly #observer: EventsObserver;
  readonly #instance: string;
  // Writes never start inside `recordEvent`, so that the review's response goes out first.
  readonly #queue = new WorkQueue((key) => this.#write(key), { concurrency: CONCURRENCY });
  /** The series by object, reason and type, least recently used first. */
  readonly #entries = new Map<string, QueuedSeries>();
  #closing = false;
  #droppedCount = 0;
  #failing = false;
  #reportedAtMs = -Infinity;

  /**
   * `instance` names this replica in its Events. The default includes the pid, because replicas on one machine share a
   * host name.
   */
  constructor(api: KubernetesApi, observer: EventsObserver, instance = `${hostname()}_${process.pid}`) {
    this.#api = api;
    this.#observer = observer;
    this.#instance = instance;
  }

  recordEvent(newEvent: NewEvent): void {
    for (const involvedObject of newEvent.involvedObjects) {
      if (this.#closing || !this.#enqueue(involvedObject, newEvent)) this.#drop(newEvent);
    }
  }

  /** Flushes the pending Events within the timeout, and accepts no new ones. Never rejects. */
  async close(timeoutMs: number): Promise<void> {
    this.#closing = true;
    await this.#queue.close(timeoutMs);
  }

  /** Adds the occurrence to its series. Returns false if the queue is full. */
  #enqueue(involvedObject: ObjectReference, newEvent: NewEvent): boolean {
    const { kind, namespace, name, uid } = involvedObject;
    const { type, reason, variant } = newEvent;
    const key = [kind, namespace, name, uid, type, reason, variant].join('/');
    const lastMs = Date.now();
    const entry = this.#entries.get(key) ?? {
      series: {
        name: generateEventName(involvedObject),
        involvedObject,
        newEvent,
        firstMs: lastMs,
        lastMs,
        count: 0,
      },
      storedCount: 0,
      pendingCount: 0,
      backoffMs: INITIAL_BACKOFF_MS,
      dueMs: 0,
      failures: 0,
    };
    if (!isPending(entry) && [...this.#entries.values()].filter(isPending).length >= MAX_PENDING) {
      return false;
    }
    entry.series = { ...entry.series, newEvent, lastMs, count: entry.series.count + 1 };
    entry.pendingCount += 1;
    this.#remember(key, entry);
    this.#queue.add(key);
    return true;
  }

  /** Stores the series as the most recently used. Above MAX_SERIES, evicts the oldest series that are not pending. */
  #remember(key: string, entry: QueuedSeries): void {
    this.#entries.delete(key);
    this.#entries.set(key, entry);
    for (const [oldest, candidate] of this.#entries) {
      if (this.#entries.size <= MAX_SERIES) return;
      if (isPending(candidate)) continue;
      this.#entries.delete(oldest);
      this.#queue.forget(oldest);
    }
  }

  /** Writes the series, and returns the milliseconds until it may be written again. */
  async #write(key: string): Promise<number> {
    const entry = this.#entries.get(key);
    if (entry === undefined || !isPending(entry)) {
      this.#queue.forget(key);
      return 0;
    }
    // Reset the backoff after a long quiet period.
    if (performance.now() - entry.dueMs >= MAX_BACKOFF_MS) entry.backoffMs = INITIAL_BACKOFF_MS;
    const { backoffMs, pendingCount } = entry;
    if (await this.#tryWrite(entry)) entry.pendingCount -= pendingCount;
    entry.backoffMs = Math.min(backoffMs * 2, MAX_BACKOFF_MS);
    entry.dueMs = performance.now() + backoffMs;
    return backoffMs;
  }

  /** Tries to write the series. Returns true if it was written or dropped, and false if it should be retried. */
  async #tryWrite(entry: QueuedSeries): Promise<boolean> {
    try {
      await this.#put(entry);
      this.#recordSuccess();
    } catch (error) {
      this.#recordFailure(error);
      entry.failures += 1;
      const canRetry = error instanceof ApiError && isTransient(error);
      // There is no time for a retry during shutdown.
      if (canRetry && entry.failures < MAX_ATTEMPTS && !this.#closing) return false;
      this.#drop(entry.series.newEvent);
    }
    entry.failures = 0;
    return true;
  }

  /** Updates the series' Event, or creates the Event if the API server does not have it. */
  async #put(entry: QueuedSeries): Promise<void> {
    let sent = entry.series;
    if (entry.storedCount > 0 && !(await this.#patch(sent))) {
      // The Event is gone: Events expire after about an hour. Create a new Event, and leave out the occurrences that
      // the expired Event had counted.
      const count = entry.series.count - entry.storedCount;
      sent = {
        ...entry.series,
        name: generateEventName(sent.involvedObject),
        firstMs: sent.lastMs,
        count,
      };
      entry.series = sent;
      entry.storedCount = 0;
    }
    if (entry.storedCount === 0) await this.#create(sent);
    entry.storedCount = sent.count;
  }

  async #create(series: EventSeries): Promise<void> {
    const resource = eventsIn(series.involvedObject.namespace);
    try {
      await this.#api.create(resource, buildEvent(series, this.#instance), WRITE_TIMEOUT_MS);
    } catch (error) {
      // The Event already exists if the response to the previous attempt was lost.
      const exists = error instanceof ApiError && error.code === 'exists';
      if (!exists || !(await this.#patch(series))) throw error;
    }
  }

  /** Updates the Event. Returns false if it no longer exists. */
  async #patch(series: EventSeries): Promise<boolean> {
    const resource = eventsIn(series.involvedObject.namespace);
    const patching = this.#api.patch(resource, series.name, buildEventPatch(series), {
      timeoutMs: WRITE_TIMEOUT_MS,
    });
    return patching.then(() => true, onApiError(false, 'not-found'));
  }

  #drop(newEvent: NewEvent): void {
    this.#droppedCount += 1;
    this.#observer.onDropped(newEvent, this.#droppedCount);
  }

  #recordFailure(error: unknown): void {
    const nowMs = performance.now();
    if (this.#failing || nowMs - this.#reportedAtMs < FAILURE_REPORT_INTERVAL_MS) return;
    this.#failing = true;
    this.#reportedAtMs = nowMs;
    this.#observer.onFailing(error);
  }

  #recordSuccess(): void {
    if (!this.#failing) return;
    this.#failing = false;
    this.#observer.onWrittenAgain();
  }
}

function isPending({ pendingCount }: QueuedSeries): boolean {
  return pendingCount > 0;
}
