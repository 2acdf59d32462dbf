import { once } from 'node:events';
import { MessageChannel } from 'node:worker_threads';
import { describe, expect, test } from 'vitest';
import { SingleFlight } from '../../src/etcd/single-flight.ts';
import { Semaphore } from '../../src/concurrency/semaphore.ts';
import { FakeClock, flushPromises } from '../concurrency/fake-clock.ts';

/** Rounds end when the test says so. */
function createSingleFlight(slots: number) {
  const clock = new FakeClock();
  const flight = new SingleFlight<string>(new Semaphore(slots), clock);
  const begun: PromiseWithResolvers<string>[] = [];
  const join = (key: string) =>
    flight.join(key, () => {
      const round = Promise.withResolvers<string>();
      begun.push(round);
      return round.promise;
    });
  return { clock, begun, join };
}

describe('a round', () => {
  test('does not answer callers that arrive while it runs: they share the next round', async () => {
    const { clock, begun, join } = createSingleFlight(8);
    const first = join('a');
    await flushPromises();
    const later = [join('a'), join('a')];
    await flushPromises();
    expect(begun).toHaveLength(1);
    begun[0]?.resolve('old');
    await flushPromises();
    begun[1]?.resolve('new');
    expect(await Promise.all([first, ...later])).toEqual(['old', 'new', 'new']);
    expect([begun.length, clock.timers]).toEqual([2, 0]);
  });

  test('is shared with a caller whose request has arrived, but has not been read yet', async () => {
    const { begun, join } = createSingleFlight(8);
    // Like a socket, a port is read in the poll phase of the event loop.
    const [a, b] = [new MessageChannel(), new MessageChannel()];
    const received = [once(a.port2, 'message'), once(b.port2, 'message')];
    b.port1.postMessage('first');
    await received[1];
    a.port1.postMessage('second');
    const first = join('a');
    await received[0];
    const second = join('a');
    for (const { port1 } of [a, b]) port1.close();
    await flushPromises();
    expect(second).toBe(first);
    expect(begun).toHaveLength(1);
  });

  test.each([
    ['the next round of its etcd', 8, 'a'],
    ['a round that waits for its slot', 1, 'b'],
  ])('that hangs holds up %s for a quarter of a second', async (_, slots, key) => {
    const { clock, begun, join } = createSingleFlight(slots);
    void join('a');
    await flushPromises();
    void join(key);
    await clock.advance(249);
    expect(begun).toHaveLength(1);
    await clock.advance(1);
    expect(begun).toHaveLength(2);
  });

  test('releases its slot only once, even when it ends late', async () => {
    const { clock, begun, join } = createSingleFlight(1);
    for (const key of ['a', 'b', 'c']) void join(key);
    await clock.advance(250);
    begun[0]?.resolve('late');
    await flushPromises();
    expect(begun).toHaveLength(2);
  });

  test('that fails makes way for the next', async () => {
    const { begun, join } = createSingleFlight(1);
    const failed = join('a');
    await flushPromises();
    void join('a');
    begun[0]?.reject(new Error('a bug'));
    await expect(failed).rejects.toThrow('a bug');
    await flushPromises();
    expect(begun).toHaveLength(2);
  });
});
