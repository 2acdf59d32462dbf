import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { startPolling } from '../../src/concurrency/poll.ts';

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

/** Starts polling, and counts the polls. Each takes this long. */
function startCountingPolls(lookMs: number) {
  const seen = { looks: 0 };
  const repeating = startPolling(async () => {
    seen.looks += 1;
    await new Promise((resolve) => void setTimeout(resolve, lookMs));
  }, 1_000);
  return { seen, repeating };
}

test('waits the full interval before each poll, however long the last one took', async () => {
  const { seen } = startCountingPolls(5_000);
  await vi.advanceTimersByTimeAsync(999);
  expect(seen.looks).toBe(0);
  await vi.advanceTimersByTimeAsync(1);
  expect(seen.looks).toBe(1);
  await vi.advanceTimersByTimeAsync(5_999);
  expect(seen.looks).toBe(1);
  await vi.advanceTimersByTimeAsync(1);
  expect(seen.looks).toBe(2);
});

test.each([
  ['between polls', 500, 0],
  ['during a poll', 1_500, 1],
])('ends when it is stopped %s', async (_when, afterMs, looks) => {
  const { seen, repeating } = startCountingPolls(1_000);
  await vi.advanceTimersByTimeAsync(afterMs);
  repeating.stop();
  await vi.advanceTimersByTimeAsync(10_000);
  expect(seen.looks).toBe(looks);
  expect(vi.getTimerCount()).toBe(0);
});
