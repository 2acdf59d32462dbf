import { vi } from 'vitest';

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
