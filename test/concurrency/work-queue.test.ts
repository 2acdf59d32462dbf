import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { WorkQueue } from '../../src/concurrency/work-queue.ts';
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
