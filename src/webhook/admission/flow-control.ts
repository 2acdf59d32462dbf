import { AsyncLocalStorage } from 'node:async_hooks';
import { ExpectedError } from '../../text/error.ts';
import type { ReviewTiming } from './request.ts';

/*
 * Bounds the work in progress, so that a replica that is short of CPU still answers in time (docs/dev/adr/0026). A
 * running review occupies a seat. Evictions, and deletions of etcd's pods and PVCs, wait for a free one. All other
 * reviews start at once.
 */

/** The seats for the evictions of other pods. */
export const SEATS = 8;
/** The seats of each queue whose reviews ask etcd. With more, a replica on a slow CPU would finish them too late. */
export const ETCD_SEATS = 3;
/**
 * How many reviews can share a seat, if they share all of their work. 11 is the smallest number with which ETCD_SEATS
 * hold the benchmark's 32 callers at once, so that they share their rounds.
 */
export const REVIEWS_PER_SEAT = 11;
/** Once the process has been idle for this long during a review, that review is only waiting, and gives up its seat. */
const MAX_SEAT_IDLE_MS = 25;
/** How often the queues are checked, since neither idle time nor the end of a backlog causes an event. */
const DISPATCH_INTERVAL_MS = 25;
/** While requests wait, each dispatch ends an idle period. In a longer period, the process may have been throttled. */
const MAX_IDLE_PERIOD_MS = 2 * DISPATCH_INTERVAL_MS;

/**
 * The share of the caller's timeout for which a request may wait in each queue. A review that asks etcd must have time
 * left to wait for a member in two rounds. The eviction of another pod makes a single API call.
 */
const MAX_WAIT_SHARES = { deletions: 0.5, memberEvictions: 0.5, otherEvictions: 0.8 };

export type QueueName = keyof typeof MAX_WAIT_SHARES;

/** A request waited too long for its review. This says nothing about etcd. */
export class BusyError extends ExpectedError {
  override readonly name = 'BusyError';

  constructor() {
    super('etcd-guard had no time for this review');
  }
}

/** The connections that the server has not accepted yet. */
export interface PendingConnections {
  readonly hasBacklog: boolean;
  /** How long a request that arrives now may have waited for its connection. */
  readonly waitMs: number;
}

/** Where a review waits, and with which others it may share a seat. */
export interface Flow {
  readonly queue: QueueName;
  /** Reviews with the same key share all of their work. Without a key, the review has a seat to itself. */
  readonly sharingKey?: string;
}

interface SeatedReview {
  /** Null for a review that never queues. */
  readonly flow: Flow | null;
  readonly idleAtStartMs: number;
}

interface Waiter {
  readonly flow: Flow;
  readonly untilMs: number;
  readonly start: () => void;
  readonly reject: (error: BusyError) => void;
}

export class FlowControl {
  readonly #connections: PendingConnections;
  readonly #getLoopIdleMs: () => number;
  /** Both sets are ordered oldest first. */
  readonly #seated = new Set<SeatedReview>();
  readonly #waiters = new Set<Waiter>();
  /** How many of the running reviews have waited, and so have little time left. */
  #delayedReviews = 0;
  /** The event loop's idle time at the last check. */
  #loopIdleMs = 0;
  #idleMs = 0;
  #timer: NodeJS.Timeout | undefined;

  constructor(connections: PendingConnections, getLoopIdleMs = () => performance.eventLoopUtilization().idle) {
    this.#connections = connections;
    this.#getLoopIdleMs = getLoopIdleMs;
  }

  /** True while reviews need all of the CPU, so that periodic checks should yield. */
  get isBusy(): boolean {
    this.#freeIdleSeats();
    const areRequestsWaiting = this.#connections.hasBacklog || this.#waiters.size > 0;
    return areRequestsWaiting || this.#delayedReviews > 0 || this.#seated.size >= SEATS;
  }

  /** Starts a review that must not wait. */
  runAtOnce<T>(review: () => T | Promise<T>): Promise<T> {
    return this.#run(null, review);
  }

  /**
   * Starts the review when a seat is free, or rejects with a BusyError if none is free in time. `review` gets the
   * timing that includes the wait.
   */
  runQueued<T>(flow: Flow, timing: ReviewTiming, review: (timing: ReviewTiming) => Promise<T>): Promise<T> {
    const isFirst = ![...this.#waiters].some((waiter) => waiter.flow.queue === flow.queue);
    const seats = flow.queue === 'otherEvictions' ? SEATS : ETCD_SEATS;
    if (isFirst && this.#hasFreeSeat(flow, seats)) return this.#run(flow, () => review(timing));
    const arrivedAtMs = timing.arrivedAtMs - this.#connections.waitMs;
    const untilMs = arrivedAtMs + timing.timeoutMs * MAX_WAIT_SHARES[flow.queue];
    return new Promise((resolve, reject) => {
      const start = (): void =>
        resolve(this.#runDelayed(flow, () => review({ ...timing, arrivedAtMs, wasQueued: true })));
      // Otherwise the review would continue in the trace of whichever review has scheduled the dispatch.
      this.#waiters.add({ flow, untilMs, start: AsyncLocalStorage.bind(start), reject });
      if (this.#waiters.size === 1) this.#scheduleDispatch(DISPATCH_INTERVAL_MS);
    });
  }

  #runDelayed<T>(flow: Flow, review: () => Promise<T>): Promise<T> {
    this.#delayedReviews += 1;
    return this.#run(flow, review).finally(() => (this.#delayedReviews -= 1));
  }

  // Not async, because a suspended async function would keep the review's body in memory.
  #run<T>(flow: Flow | null, review: () => T | Promise<T>): Promise<T> {
    const seated = { flow, idleAtStartMs: this.#readIdleMs() };
    this.#seated.add(seated);
    return this.#releaseAfter(seated, new Promise<T>((resolve) => resolve(review())));
  }

  async #releaseAfter<T>(seated: SeatedReview, result: Promise<T>): Promise<T> {
    try {
      return await result;
    } finally {
      this.#seated.delete(seated);
      // The answer is sent before the next review starts.
      this.#scheduleDispatch(0);
    }
  }

  #scheduleDispatch(delayMs: number): void {
    clearTimeout(this.#timer);
    if (this.#waiters.size > 0) this.#timer = setTimeout(() => this.#dispatch(), delayMs);
  }

  #dispatch(): void {
    // A review that asks etcd slows down the accepts. Any other is short, and frees a connection for the next one.
    const etcdSeats = this.#connections.hasBacklog ? 0 : ETCD_SEATS;
    const seats = { deletions: etcdSeats, memberEvictions: etcdSeats, otherEvictions: SEATS };
    const deletions = [...this.#waiters].filter(({ flow }) => flow.queue === 'deletions');
    const evictions = [...this.#waiters].filter(({ flow }) => flow.queue !== 'deletions');
    const fullQueues = new Set<QueueName>();
    const nowMs = performance.now();
    for (const waiter of [...deletions, ...evictions]) {
      const { queue } = waiter.flow;
      if (nowMs >= waiter.untilMs) {
        this.#waiters.delete(waiter);
        waiter.reject(new BusyError());
      } else if (!fullQueues.has(queue) && this.#hasFreeSeat(waiter.flow, seats[queue])) {
        this.#waiters.delete(waiter);
        waiter.start();
      } else {
        fullQueues.add(queue);
      }
    }
    this.#scheduleDispatch(DISPATCH_INTERVAL_MS);
  }

  /**
   * Deletions, and reviews that never queue, count against the seats of every queue. One review of each queue may
   * always run, so that neither those reviews nor new connections can stop it.
   */
  #hasFreeSeat(flow: Flow, seats: number): boolean {
    this.#freeIdleSeats();
    const running = [...this.#seated].map((seated) => seated.flow);
    const rivals = running.filter((other) => other === null || [flow.queue, 'deletions'].includes(other.queue));
    return countSeats([...rivals, flow]) <= seats || !rivals.some((other) => other?.queue === flow.queue);
  }

  #freeIdleSeats(): void {
    const cutoffMs = this.#readIdleMs() - MAX_SEAT_IDLE_MS;
    for (const seated of this.#seated) if (seated.idleAtStartMs <= cutoffMs) this.#seated.delete(seated);
  }

  /** Returns the idle time so far. It leaves out long periods, because a throttled event loop also counts as idle. */
  #readIdleMs(): number {
    const periodMs = this.#getLoopIdleMs() - this.#loopIdleMs;
    this.#loopIdleMs += periodMs;
    if (periodMs <= MAX_IDLE_PERIOD_MS) this.#idleMs += periodMs;
    return this.#idleMs;
  }
}

function countSeats(flows: readonly (Flow | null)[]): number {
  const groups = Map.groupBy(flows, (flow, index) => flow?.sharingKey ?? index);
  return [...groups.values()].reduce((sum, { length }) => sum + Math.ceil(length / REVIEWS_PER_SEAT), 0);
}
