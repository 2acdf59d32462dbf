import { expect, test } from 'vitest';
import { sleep } from '../../../src/webhook/admission/deadline.ts';
import { BusyError, FlowControl, SEATS, type QueueName } from '../../../src/webhook/admission/flow-control.ts';
import { useFakeTimersInTest } from '../../concurrency/fake-timers.ts';

/** By default, the process has no idle time. */
function createScene(getIdleMs = () => 0) {
  const clock = useFakeTimersInTest();
  const connections = { hasBacklog: false, waitMs: 0 };
  const flowControl = new FlowControl(connections, getIdleMs);
  const started: number[] = [];
  const errors: unknown[] = [];
  let sent = 0;
  function evict(count: number, reviewMs: number, queue: QueueName = 'members'): void {
    for (const end = sent + count; sent < end; sent += 1) {
      const index = sent;
      const review = (): Promise<void> => {
        started.push(index);
        return sleep(reviewMs);
      };
      const timing = { timeoutMs: 10_000, arrivedAtMs: performance.now() };
      flowControl.runQueued(queue, timing, review).catch((error: unknown) => errors.push(error));
    }
  }
  return { clock, connections, flowControl, started, errors, evict };
}

test('evictions start in their order as seats become free', async () => {
  const { clock, flowControl, started, evict } = createScene();
  evict(3 * SEATS, 1_000);
  await clock.advance(1_500);
  expect(started).toEqual(Array.from({ length: 2 * SEATS }, (_, index) => index));
  expect(flowControl.isBusy).toBe(true);
  await clock.advance(2_000);
  expect(started).toHaveLength(3 * SEATS);
  expect([flowControl.isBusy, clock.timers]).toEqual([false, 0]);
});

test('a single eviction starts without delay, even on a new connection', () => {
  const { connections, flowControl, started, evict } = createScene();
  connections.hasBacklog = true;
  evict(1, 100);
  expect([started, flowControl.isBusy]).toEqual([[0], false]);
});

test('a review that fails frees its seat', async () => {
  const { flowControl } = createScene();
  await Promise.allSettled(Array.from({ length: SEATS }, () => flowControl.runAtOnce(() => JSON.parse(''))));
  expect(flowControl.isBusy).toBe(false);
});

test('an ordinary full node gets no 429 from a replica that needs seven seconds for it', async () => {
  const { clock, started, errors, evict } = createScene();
  evict(109, (7_000 * SEATS) / 109, 'otherPods');
  evict(1, 1_000);
  await clock.advance(9_000);
  expect([started.length, errors]).toEqual([110, []]);
});

test('deletions take the seats of all evictions but one', async () => {
  const { clock, flowControl, started, evict } = createScene();
  for (let count = 0; count < SEATS; count += 1) void flowControl.runAtOnce(() => sleep(1_000));
  evict(SEATS, 2_000);
  await clock.advance(900);
  expect(started).toHaveLength(1);
  await clock.advance(200);
  expect(started).toHaveLength(SEATS);
});

test('while connections wait to be accepted, queued evictions of members run one at a time', async () => {
  const { clock, connections, started, evict } = createScene();
  evict(2 * SEATS, 1_000);
  connections.hasBacklog = true;
  await clock.advance(1_500);
  expect(started).toHaveLength(SEATS + 1);
  connections.hasBacklog = false;
  await clock.advance(100);
  expect(started).toHaveLength(2 * SEATS);
});

test('the time in the listen queue counts towards the wait', async () => {
  const { clock, connections, errors, evict } = createScene();
  evict(SEATS + 1, 9_000);
  connections.waitMs = 4_000;
  evict(1, 9_000);
  await clock.advance(1_500);
  expect(errors).toEqual([new BusyError()]);
});

test('reviews that only wait for a cluster that hangs give up their seats', async () => {
  const { clock, flowControl, started, evict } = createScene(() => performance.now());
  evict(3 * SEATS, 2_000);
  await clock.advance(1_000);
  expect([started.length, flowControl.isBusy]).toEqual([3 * SEATS, false]);
});
