import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { WorkQueue } from '../../src/concurrency/work-queue.ts';
import { MAX_YIELD_MS } from '../../src/concurrency/yield.ts';
import { useFakeTimers } from './fake-timers.ts';

let clock: ReturnType<typeof useFakeTimers>;

beforeEach(() => {
  clock = useFakeTimers();
});
afterEach(() => void vi.useRealTimers());

/** Starts a run that takes a second and asks for the next a minute later. Returns halfway through it. */
async function startRun() {
  const startTimes: number[] = [];
  const work = async (): Promise<number> => {
    startTimes.push(clock.now());
    await new Promise((resolve) => void setTimeout(resolve, 1_000));
    return 60_000;
  };
  const queue = new WorkQueue(work, { concurrency: 2 });
  queue.add('key');
  await clock.advance(500);
  return { queue, startTimes };
}

describe.each<[string, (queue: WorkQueue) => void]>([
  ['forget', (queue) => queue.forget('key')],
  ['clear', (queue) => queue.clear()],
])('a key that %s removes during its run', (_, remove) => {
  test.each(['add', 'markChanged'] as const)(
    'runs again only after that run ends, if %s adds it back',
    async (method) => {
      const { queue, startTimes } = await startRun();
      remove(queue);
      queue[method]('key');
      await clock.advance(499);
      expect(startTimes).toHaveLength(1);
      await clock.advance(10);
      expect(startTimes).toHaveLength(2);
    },
  );

  test('does not run again, even if it had changed, until it is added', async () => {
    const { queue, startTimes } = await startRun();
    queue.markChanged('key');
    remove(queue);
    await clock.advance(120_000);
    expect(startTimes).toHaveLength(1);
    queue.add('key');
    await clock.advance(10);
    expect(startTimes).toHaveLength(2);
  });
});

test.each([
  ['until the process is no longer busy', 5_000, 5_000],
  ['for a limited time, which does not add up for several keys', Infinity, MAX_YIELD_MS],
])('runs are postponed %s', async (_what, busyMs, delayMs) => {
  const work = vi.fn<() => Promise<number>>(() => Promise.resolve(600_000));
  const queue = new WorkQueue(work, {}, () => clock.now() < busyMs);
  queue.add('first');
  queue.add('second');
  await clock.advance(delayMs - 1);
  expect(work).not.toHaveBeenCalled();
  await clock.advance(1_000);
  expect(work).toHaveBeenCalledTimes(2);
});
