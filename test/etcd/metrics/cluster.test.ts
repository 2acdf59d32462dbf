import { describe, expect, test } from 'vitest';
import { parseMemberId, type MemberId } from '../../../src/decision/member-id.ts';
import { askByMetrics } from '../../../src/etcd/metrics/cluster.ts';
import { FakeEtcd, getAddress } from '../../fakes/etcd.ts';
import { FakeMetrics } from '../../fakes/etcd-metrics.ts';
import { getStatus } from '../asking.ts';

const PODS = ['etcd-0', 'etcd-1', 'etcd-2'];

/** Returns three members of etcd 3.5 that no status has named. `listNames` returns the leader's member list. */
function setUp(pods = PODS, lastPods = new Map<MemberId, string>()) {
  const etcd = new FakeEtcd(PODS);
  const metrics = new FakeMetrics(() => etcd);
  metrics.version = '3.5';
  const cluster = askByMetrics(metrics, { pods, lastPods, readSize: () => Promise.resolve(3) });
  const askLeader = async (asked = pods) => {
    const endpoints = asked.map((pod) => ({ pod, address: getAddress(pod) }));
    return getStatus(await cluster.ask(endpoints, 2_000), 'etcd-0');
  };
  const listNames = async (asked = pods) => (await askLeader(asked)).memberList?.map(({ name }) => name);
  return { etcd, metrics, askLeader, listNames };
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

test('during an upgrade to etcd 3.6, a cluster of one does not take the list that has its former id', async () => {
  const { etcd, metrics, listNames } = setUp();
  etcd.member('etcd-0').isAlone = true;
  etcd.setLeader('etcd-1');
  metrics.reports.set('etcd-1', { members: etcd.members.map(({ id }) => id) });
  expect(await listNames()).toEqual(['etcd-0']);
});

describe('a removed peer that the leader still counts as connected', () => {
  const [REMOVED, OTHER_REMOVED] = [parseMemberId('dead1'), parseMemberId('dead2')];

  test('is no voter before etcd 3.6, because no pod is left for it', async () => {
    const { etcd, metrics, listNames } = setUp();
    metrics.reports.set('etcd-0', { connectedPeers: [REMOVED, etcd.member('etcd-1').id, etcd.member('etcd-2').id] });
    expect(await listNames()).toEqual(PODS);
  });

  test('takes no more than the place of a member that is down', async () => {
    const { etcd, metrics, listNames } = setUp();
    etcd.stop('etcd-2');
    metrics.reports.set('etcd-0', { connectedPeers: [REMOVED, OTHER_REMOVED, etcd.member('etcd-1').id] });
    expect((await listNames())?.toSorted()).toEqual(PODS);
  });

  test('does not take the place of a member whose metrics are blocked', async () => {
    const { etcd, metrics, listNames } = setUp(PODS, new Map([[REMOVED, 'etcd-3']]));
    metrics.reports.set('etcd-0', { connectedPeers: [REMOVED, etcd.member('etcd-1').id, etcd.member('etcd-2').id] });
    expect(await listNames(['etcd-0', 'etcd-1'])).toEqual(PODS);
  });

  test('is no silent peer from etcd 3.6 on, so the protection can begin', async () => {
    const { metrics, askLeader } = setUp();
    metrics.version = '3.6';
    metrics.reports.set('etcd-0', { connectedPeers: [REMOVED] });
    expect((await askLeader()).fromMetrics?.silentPeers).toEqual([]);
  });
});
