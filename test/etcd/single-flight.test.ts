import { describe, expect, it } from 'vitest';
import { SingleFlight } from '../../src/etcd/single-flight.ts';
import { Semaphore } from '../../src/concurrency/semaphore.ts';
import { FakeClock, settled } from '../concurrency/fake-clock.ts';

/** Rounds end when the test says so. */
function flights(slots: number) {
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
  it('does not answer callers that arrive while it runs: they share the next round', async () => {
    const { clock, begun, join } = flights(8);
    const first = join('a');
    await settled();
    const later = [join('a'), join('a')];
    await settled();
    expect(begun).toHaveLength(1);
    begun[0]?.resolve('old');
    await settled();
    begun[1]?.resolve('new');
    expect(await Promise.all([first, ...later])).toEqual(['old', 'new', 'new']);
    expect([begun.length, clock.timers]).toEqual([2, 0]);
  });

  it.each([
    ['the next round of its etcd', 8, 'a'],
    ['a round that waits for its slot', 1, 'b'],
  ])('that hangs holds up %s for a quarter of a second', async (_, slots, key) => {
    const { clock, begun, join } = flights(slots);
    void join('a');
    await settled();
    void join(key);
    await clock.advance(249);
    expect(begun).toHaveLength(1);
    await clock.advance(1);
    expect(begun).toHaveLength(2);
  });

  it('releases its slot only once, even when it ends late', async () => {
    const { clock, begun, join } = flights(1);
    for (const key of ['a', 'b', 'c']) void join(key);
    await clock.advance(250);
    begun[0]?.resolve('late');
    await settled();
    expect(begun).toHaveLength(2);
  });

  it('that fails makes way for the next', async () => {
    const { begun, join } = flights(1);
    const failed = join('a');
    await settled();
    void join('a');
    begun[0]?.reject(new Error('a bug'));
    await expect(failed).rejects.toThrow('a bug');
    await settled();
    expect(begun).toHaveLength(2);
  });
});
