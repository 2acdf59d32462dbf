import { syncBuiltinESMExports } from 'node:module';
import promisedTimers from 'node:timers/promises';
import { onTestFinished, vi } from 'vitest';

/** Node's own timers and clocks, standing still until they are advanced; `vi.useRealTimers` ends it. */
export function useFakeTimers(nowMs = Date.now()) {
  vi.useFakeTimers({
    now: nowMs,
    toFake: ['setTimeout', 'clearTimeout', 'setInterval', 'clearInterval', 'Date', 'performance'],
  });
  return {
    /** Since the beginning. */
    now: () => Date.now() - nowMs,
    advance: (ms: number) => vi.advanceTimersByTimeAsync(ms),
    get timers() {
      return vi.getTimerCount();
    },
  };
}

/** Fakes the timers until the current test ends, including `setTimeout` of `node:timers/promises`. */
export function useFakeTimersInTest() {
  const clock = useFakeTimers();
  // Vitest fakes only the global timers.
  const delay = vi.spyOn(promisedTimers, 'setTimeout').mockImplementation(
    (ms, value, { signal } = {}) =>
      new Promise((resolve, reject) => {
        signal?.throwIfAborted();
        signal?.addEventListener('abort', () => reject(new Error('aborted')));
        setTimeout(resolve, ms, value);
      }),
  );
  syncBuiltinESMExports();
  onTestFinished(() => {
    vi.useRealTimers();
    delay.mockRestore();
    syncBuiltinESMExports();
  });
  return clock;
}
