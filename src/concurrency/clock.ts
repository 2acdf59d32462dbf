import { performance as nodePerformance } from 'node:perf_hooks';

/** The time source of the etcd client. Tests replace it so that they need not wait. */
export interface Clock {
  /** Returns monotonic milliseconds. Only differences are meaningful. */
  now(): number;
  /** Calls the callback once after the delay. Returns a function that cancels the timer. */
  after(ms: number, callback: () => void): () => void;
  /** Like `after`, but does not keep the process alive. */
  afterUnref(ms: number, callback: () => void): () => void;
}

export const systemClock: Clock = {
  now: () => performance.now(),
  after(ms, callback) {
    const timer = setTimeout(callback, ms);
    return () => clearTimeout(timer);
  },
  afterUnref(ms, callback) {
    const timer = setTimeout(callback, ms).unref();
    return () => clearTimeout(timer);
  },
};

/**
 * A function that returns the milliseconds for which the event loop has been busy. Only differences are meaningful.
 */
export type ActiveMs = () => number;

export const getProcessActiveMs: ActiveMs = () => nodePerformance.eventLoopUtilization().active;
