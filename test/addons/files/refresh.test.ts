import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';

import type { FileGuard } from '../../../src/addons/files/file-source.ts';
import { FileSource } from '../../../src/addons/files/file-source.ts';
import { startPollingClusters } from '../../../src/addons/files/refresh.ts';
import { FakeEtcd } from '../../fakes/etcd.ts';
import { loadedGuard } from './guards.ts';

const PODS = ['etcd-0', 'etcd-1', 'etcd-2'];

beforeEach(() => {
  vi.useFakeTimers();
});

afterEach(() => {
  vi.useRealTimers();
});

/**
 * Polls this many EtcdGuards from files for some seconds. The first of them have reservations, or were seen by a review
 * that did not wait for all members.
 */
async function recordPolls({ guards, reserved = 0, seconds }: Readonly<Record<string, number>>) {
  const loaded = Array.from({ length: guards ?? 0 }, (_, at) => loadedGuard({ name: `etcd-${at}`, pods: PODS }));
  const source = new FileSource(loaded, {
    connect: () => new FakeEtcd(PODS),
    activeMs: () => 0,
    onView: () => undefined,
  });
  const entry = { reason: 'Spared', by: 'alice', gracePeriodSeconds: 30, handOffTo: null } as const;
  for (const guard of source.guards.slice(0, reserved)) {
    await guard.getCluster('etcd-1').reserve(entry);
  }
  const seen: { readonly name: string; readonly second: number }[] = [];
  let second = 0;
  const refreshing = startPollingClusters(source, (guard: FileGuard) => {
    seen.push({ name: guard.guard.name, second });
    return Promise.resolve();
  });
  for (second = 1; second <= (seconds ?? 0); second += 1) {
    await vi.advanceTimersByTimeAsync(1_000);
  }
  refreshing.stop();
  const listPollSeconds = (name: string) => seen.filter((one) => one.name === name).map((one) => one.second);
  const countInSecond = (at: number) => seen.filter((one) => one.second === at).length;
  return { seen, listPollSeconds, countInSecond };
}

describe('clusters of EtcdGuards from files are polled', () => {
  test('every 30 s, and every second while they have reservations', async () => {
    const { listPollSeconds } = await recordPolls({ guards: 40, reserved: 1, seconds: 60 });
    expect(listPollSeconds('etcd-0')).toHaveLength(60);
    for (const at of [1, 17, 39]) expect(listPollSeconds(`etcd-${at}`)).toHaveLength(2);
  });

  test('at 5 a second, in turn, when there are many', async () => {
    const { countInSecond, listPollSeconds } = await recordPolls({ guards: 1_000, reserved: 0, seconds: 400 });
    for (const second of [1, 50, 400]) expect(countInSecond(second)).toBe(5);
    for (const at of [0, 500, 999]) expect(listPollSeconds(`etcd-${at}`)).toHaveLength(2);
  });

  test('at 20 a second, in turn, when many have reservations', async () => {
    const { countInSecond, listPollSeconds } = await recordPolls({ guards: 400, reserved: 100, seconds: 100 });
    for (let second = 1; second <= 100; second += 1) {
      expect(countInSecond(second)).toBeLessThanOrEqual(25);
    }
    for (let at = 0; at < 100; at += 1) {
      const seconds = listPollSeconds(`etcd-${at}`);
      const pauses = seconds.map((second, index) => second - (seconds[index - 1] ?? 0));
      expect(Math.max(...pauses)).toBeLessThanOrEqual(5);
    }
    expect(listPollSeconds('etcd-399')).toHaveLength(1);
  });
});

test('the gauges do not count a member that lags and serves no reads', async () => {
  const etcd = new FakeEtcd(PODS);
  Object.assign(etcd.member('etcd-2'), { reach: 'servesNoRead', lagEntries: 1 });
  const counts: number[] = [];
  const source = new FileSource([loadedGuard({ name: 'etcd', pods: PODS })], {
    connect: () => etcd,
    activeMs: () => 0,
    onView: (_guard, { healthyVoters }) => counts.push(healthyVoters),
  });
  const polling = startPollingClusters(source);
  await vi.advanceTimersByTimeAsync(4_000);
  polling.stop();
  expect(counts).toEqual([2]);
});
