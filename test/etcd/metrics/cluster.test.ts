import { expect, test } from 'vitest';
import { askByMetrics } from '../../../src/etcd/metrics/cluster.ts';
import { FakeEtcd, getAddress } from '../../fakes/etcd.ts';
import { FakeMetrics } from '../../fakes/etcd-metrics.ts';
import { getStatus } from '../asking.ts';

const PODS = ['etcd-0', 'etcd-1', 'etcd-2'];

/** Returns three members of etcd 3.5 that no status has named. `listNames` returns the leader's member list. */
function setUp(pods = PODS) {
  const etcd = new FakeEtcd(PODS);
  const metrics = new FakeMetrics(() => etcd);
  metrics.version = '3.5';
  const cluster = askByMetrics(metrics, { pods, lastPods: new Map(), readSize: () => Promise.resolve(3) });
  const listNames = async (asked = pods) => {
    const endpoints = asked.map((pod) => ({ pod, address: getAddress(pod) }));
    return getStatus(await cluster.ask(endpoints, 2_000), 'etcd-0').memberList?.map(({ name }) => name);
  };
  return { etcd, metrics, listNames };
}

test('a silent member is named after the only silent pod, even if the round skips that pod', async () => {
  const { etcd, listNames } = setUp();
  etcd.stop('etcd-2');
  expect([await listNames(), await listNames(['etcd-0', 'etcd-1'])]).toEqual([PODS, PODS]);
});

test('a silent member gets no name if two pods may run it, even if the round skips one of them', async () => {
  const { etcd, listNames } = setUp([...PODS, 'other']);
  etcd.stop('etcd-2');
  expect(await listNames(['etcd-0', 'etcd-1', 'other'])).toEqual(['etcd-0', 'etcd-1', '']);
});

test("a peer that reconnects just before the leader's health check is counted, and so is the dead one", async () => {
  const { etcd, metrics, listNames } = setUp();
  for (const pod of ['etcd-1', 'etcd-2']) etcd.stop(pod);
  metrics.reports.set('etcd-0', { isLeader: true, hasLeader: true });
  metrics.onRound = (page) => page === 'health' && etcd.start('etcd-1');
  expect(await listNames()).toHaveLength(3);
});
