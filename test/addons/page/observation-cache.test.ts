import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { type NamespacedName } from '../../../src/kubernetes/guards/names.ts';
import type { Observation } from '../../../src/status/observation.ts';
import { ObservationCache } from '../../../src/addons/page/observation-cache.ts';
import { buildObservation } from './observations.ts';
import { createLogger } from '../../../src/telemetry/logger.ts';
import { ExpectedError } from '../../../src/text/error.ts';

const named = (name: string): NamespacedName => ({ namespace: 'default', name });
const names = (count: number): readonly NamespacedName[] => Array.from({ length: count }, (_, n) => named(`etcd-${n}`));

/** Answers as soon as it is told to, or at once. */
class Source {
  readonly observationsPerSecond: number;
  readonly asked: string[] = [];
  running = 0;
  most = 0;
  readonly #slow: boolean;
  readonly #waiting: (() => void)[] = [];

  constructor({ slow = false, perSecond = 20 } = {}) {
    this.#slow = slow;
    this.observationsPerSecond = perSecond;
  }

  listGuards = () => [];

  async observe({ name }: NamespacedName): Promise<Observation | null> {
    this.asked.push(name);
    this.running += 1;
    this.most = Math.max(this.most, this.running);
    if (this.#slow) await new Promise<void>((resolve) => this.#waiting.push(resolve));
    this.running -= 1;
    if (name === 'gone') return null;
    if (name === 'broken') throw new ExpectedError('the API server does not answer');
    if (name === 'buggy') throw new TypeError('x is undefined');
    return buildObservation({ name });
  }

  answer(): void {
    for (const resolve of this.#waiting.splice(0)) resolve();
  }
}

function createCache(source: Source, logged: string[] = []): ObservationCache {
  return new ObservationCache(source, createLogger('error', { write: (line) => void logged.push(line) }));
}

describe('cached observations', () => {
  beforeEach(() => void vi.useFakeTimers());
  afterEach(() => void vi.useRealTimers());

  test('are shared by all viewers, and not repeated while they are fresh', async () => {
    const source = new Source();
    const cache = createCache(source);
    await Promise.all([cache.refresh([named('a')], 1_000), cache.refresh([named('a')], 1_000)]);
    await cache.refresh([named('a')], 1_000);
    expect(source.asked).toEqual(['a']);
    await vi.advanceTimersByTimeAsync(1_000);
    await cache.refresh([named('a')], 1_000);
    expect(source.asked).toEqual(['a', 'a']);
  });

  test('keep the transition time that was first seen for a condition', async () => {
    const source = new Source();
    const times = ['2026-01-15T12:00:00.000Z', '2026-01-15T12:00:05.000Z'];
    source.observe = async (guard) => {
      const observed = buildObservation(guard);
      const [lastTransitionTime = ''] = times.splice(0, 1);
      const conditions = observed.status.conditions.map((one) => ({ ...one, lastTransitionTime }));
      return { ...observed, status: { ...observed.status, conditions } };
    };
    const cache = createCache(source);
    await cache.refresh([named('a')], 1_000);
    await vi.advanceTimersByTimeAsync(1_000);
    await cache.refresh([named('a')], 1_000);
    expect(times).toEqual([]);
    const conditions = cache.get(named('a'))?.observation?.status.conditions ?? [];
    expect(conditions.map(({ type, lastTransitionTime }) => [type, lastTransitionTime])).toEqual([
      ['Reachable', '2026-01-15T12:00:00.000Z'],
      ['Healthy', '2026-01-15T12:00:00.000Z'],
      ['Accepted', '2026-01-15T12:00:00.000Z'],
      ['Resilient', '2026-01-15T12:00:00.000Z'],
    ]);
  });

  test('start at most 20 a second, however many are requested', async () => {
    const source = new Source();
    const cache = createCache(source);
    const all = cache.refresh(names(50), 1_000);
    await vi.advanceTimersByTimeAsync(0);
    expect(source.asked).toHaveLength(20);
    await vi.advanceTimersByTimeAsync(999);
    expect(source.asked).toHaveLength(20);
    await vi.advanceTimersByTimeAsync(1);
    expect(source.asked).toHaveLength(40);
    await vi.advanceTimersByTimeAsync(1_000);
    await all;
    expect(source.asked).toHaveLength(50);
  });

  test('run at most eight at once, and never two for one EtcdGuard', async () => {
    const source = new Source({ slow: true });
    const cache = createCache(source);
    const all = cache.refresh(names(10), 1_000);
    await vi.advanceTimersByTimeAsync(5_000);
    void cache.refresh(names(10), 1_000);
    expect(source.asked).toHaveLength(8);
    source.answer();
    await vi.advanceTimersByTimeAsync(0);
    source.answer();
    await all;
    expect(source.asked).toHaveLength(10);
    expect(source.most).toBe(8);
  });

  test('remember their result or failure', async () => {
    const cache = createCache(new Source());
    await cache.refresh([named('a'), named('gone'), named('broken')], 1_000);
    expect(cache.get(named('a'))?.observation?.guard.name).toBe('a');
    expect(cache.get(named('gone'))).toMatchObject({ observation: null, failure: null });
    expect(cache.get(named('broken'))).toMatchObject({
      observation: null,
      failure: 'the API server does not answer',
    });
    expect(cache.get(named('never'))).toBeNull();
  });

  test('log the stack trace of a bug, and nothing for an expected failure', async () => {
    const logged: string[] = [];
    await createCache(new Source(), logged).refresh([named('broken'), named('buggy')], 1_000);
    expect(logged).toEqual([expect.stringMatching(/"stack":"TypeError: x is undefined.*at Source.observe /)]);
  });

  test('are queued only once, even when more EtcdGuards are watched than cached', async () => {
    const source = new Source();
    const cache = createCache(source);
    for (let second = 0; second < 30; second += 1) {
      void cache.refresh(names(300), 900);
      await vi.advanceTimersByTimeAsync(1_000);
    }
    // 20 a second: whoever still waits has had its turn after a quarter of a minute.
    await vi.advanceTimersByTimeAsync(15_000);
    const { length } = source.asked;
    await vi.advanceTimersByTimeAsync(60_000);
    expect(source.asked).toHaveLength(length);
  });

  test('are evicted when nobody has requested them lately', async () => {
    const cache = createCache(new Source({ perSecond: 1_000 }));
    await cache.refresh(names(200), 1_000);
    await cache.refresh([named('etcd-0')], 1_000);
    await cache.refresh([named('another')], 1_000);
    expect(cache.get(named('etcd-0'))).not.toBeNull();
    expect(cache.get(named('etcd-1'))).toBeNull();
    expect(cache.get(named('another'))).not.toBeNull();
  });
});
