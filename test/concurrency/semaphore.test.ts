import { describe, expect, test } from 'vitest';
import { Semaphore } from '../../src/concurrency/semaphore.ts';

describe('a semaphore', () => {
  test('limits concurrent work, starts it in order, and frees the slot of work that fails', async () => {
    const slots = new Semaphore(2);
    const begun: number[] = [];
    const works = Array.from({ length: 5 }, () => Promise.withResolvers<void>());
    const runs = works.map(({ promise }, at) =>
      slots.run(() => {
        begun.push(at);
        return promise;
      }),
    );
    const outcomes = Promise.allSettled(runs);
    await Promise.resolve();
    expect(begun).toEqual([0, 1]);
    works[1]?.reject(new Error('it failed'));
    await expect(runs[1]).rejects.toThrow('it failed');
    await expect.poll(() => begun).toEqual([0, 1, 2]);
    for (const { resolve } of works) resolve();
    await outcomes;
    expect(begun).toEqual([0, 1, 2, 3, 4]);
  });

  test('stops waiting when the signal aborts, without taking a slot', async () => {
    const slots = new Semaphore(1);
    await slots.acquire();
    const enough = new AbortController();
    const waiting = slots.acquire(enough.signal);
    enough.abort(new Error('enough'));
    await expect(waiting).rejects.toThrow('enough');
    slots.release();
    await slots.acquire();
    await expect(slots.acquire(enough.signal)).rejects.toThrow('enough');
  });
});
