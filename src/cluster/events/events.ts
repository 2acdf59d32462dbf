import { hostname } from 'node:os';
import type { NewEvent } from '../../webhook/admission/events.ts';
import type { ObjectReference } from '../../webhook/admission/guard-source.ts';
import { WorkQueue } from '../../sharing/work-queue.ts';
import { ApiError, isTransient, type KubernetesApi, onApiError } from '../api/api.ts';
import { eventObject, eventPatch, newEventName, type Series } from './event-object.ts';
import { eventsIn } from '../api/resources.ts';

/** Hears of Events that do not come about. */
interface EventsObserver {
  /** Once for each stretch of failures, once a minute at most. */
  onFailing(error: unknown): void;
  /** The first success after that. */
  onWrittenAgain(): void;
  /** Is told of each that is dropped, and of how many were so far. */
  onDropped(newEvent: NewEvent, dropped: number): void;
}

interface QueuedSeries {
  series: Series;
  /** How many of the count the API server knows of; 0: it does not have this Event. */
  written: number;
  /** How many have come since it was written, or given up. */
  waiting: number;
  /** The pause after the next write: twice as long after each. */
  gapMs: number;
  /** The end of the pause after the last write. */
  dueMs: number;
  failures: number;
}

const WRITE_MS = 5_000;
const AT_ONCE = 2;
const SPEAK_EVERY_MS = 60_000;
const FIRST_GAP_MS = 5_000;
const LONGEST_GAP_MS = 60_000;
/** How often an Event is tried while it is not known whether it was written. */
const ATTEMPTS = 10;
/** Events that wait to be written; what comes beyond is dropped. */
export const MOST_WAITING = 256;
/** Those that are written and could go on; the longest unused are forgotten. */
const MOST_KEPT = 1_024;

/**
 * Keeps Events on the objects that they are about. Recording never waits, and
 * hears of no failure; the same thing again changes the Event that is there, once in a while.
 */
export class Events {
  readonly #api: KubernetesApi;
  readonly #observer: EventsObserver;
  readonly #instance: string;
  // Never from `recordEvent`: the answer to the review goes out first.
  readonly #queue = new WorkQueue((key) => this.#write(key), { concurrency: AT_ONCE });
  /** By what goes into one Event: the same object, reason and type; the longest unused first. */
  readonly #kept = new Map<string, QueuedSeries>();
  #closing = false;
  #dropped = 0;
  #failing = false;
  #spokeMs = -Infinity;

  /** Replicas have host names of their own, except where they are processes of one machine. */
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

  /** Writes what waits, all of it at once, but no longer than this; then no more. Never rejects. */
  async close(withinMs: number): Promise<void> {
    this.#closing = true;
    await this.#queue.close(withinMs);
  }

  /** Counts it into its series; false: there is no room for it. */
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

  /** Gives the milliseconds until it may be written again. */
  async #write(key: string): Promise<number> {
    const kept = this.#kept.get(key);
    if (kept === undefined || !isWaiting(kept)) {
      this.#queue.forget(key);
      return 0;
    }
    // After a long silence people want to hear of it as soon as they did the first time.
    if (performance.now() - kept.dueMs >= LONGEST_GAP_MS) kept.gapMs = FIRST_GAP_MS;
    const { gapMs, waiting } = kept;
    if (await this.#isOver(kept)) kept.waiting -= waiting;
    kept.gapMs = Math.min(gapMs * 2, LONGEST_GAP_MS);
    kept.dueMs = performance.now() + gapMs;
    return gapMs;
  }

  /** Tries to write it: true if it is written, or given up until it happens again. */
  async #isOver(kept: QueuedSeries): Promise<boolean> {
    try {
      await this.#put(kept);
      this.#succeeded();
    } catch (error) {
      this.#failed(error);
      kept.failures += 1;
      const isUnclear = error instanceof ApiError && isTransient(error);
      // Once we are to end, there is no time for another try.
      if (isUnclear && kept.failures < ATTEMPTS && !this.#closing) return false;
      this.#drop(kept.series.newEvent);
    }
    kept.failures = 0;
    return true;
  }

  async #put(kept: QueuedSeries): Promise<void> {
    let sent = kept.series;
    if (kept.written > 0 && !(await this.#patch(sent))) {
      // API servers forget Events after an hour or so: the new one counts what no other has told.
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
      // It exists if the answer to the last try was lost.
      const exists = error instanceof ApiError && error.code === 'exists';
      if (!exists || !(await this.#patch(series))) throw error;
    }
  }

  /** Updates the Event; false: it is not there any more. */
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
