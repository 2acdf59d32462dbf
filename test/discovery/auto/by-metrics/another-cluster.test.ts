// The status and the verdicts over time, after a pod has come back as a cluster of its own.
import { describe, expect, test } from 'vitest';
import { parseMemberId } from '../../../../src/decision/member-id.ts';
import { FakeEtcd } from '../../../fakes/etcd.ts';
import { METRICS_VERSIONS } from '../../../fakes/etcd-metrics.ts';
import { PODS } from '../../../faults/guarded-stateful-set.ts';
import { start, type SecuredEtcd } from './secured-etcd.ts';

const listRecordedIds = ({ status }: SecuredEtcd) => status.members?.map(({ id }) => id);

describe.each(METRICS_VERSIONS)('on etcd %s', (version) => {
  test.each([
    ["the leader's page times out", ['etcd-0']],
    ['the pages of both real members time out', ['etcd-0', 'etcd-1']],
  ])('beside a cluster of one, the status keeps the members and their pods stay, while %s', async (_, silentPods) => {
    const site = await start(version);
    const ids = listRecordedIds(site);
    const healths = site.track(() => site.status.health);
    site.etcd.member('etcd-2').isAlone = true;
    for (const pod of silentPods) site.metrics.reachByPod.set(pod, 'hangs');
    await site.settle(100_000);

    expect(await site.tryDeleting(...PODS)).toEqual(['Unverifiable', 'Unverifiable', 'LeaderProtected']);
    expect([...healths]).toEqual(['3/3', '0/3']);
    expect(listRecordedIds(site)).toEqual(ids);
    expect(site.findCondition('Reachable')).toMatchObject({
      reason: 'SeveralMemberLists',
      message: expect.stringContaining(
        'etcd-0, etcd-1 may belong to another etcd cluster than the one with a quorum (etcd-2)',
      ),
    });

    delete site.etcd.member('etcd-2').isAlone;
    site.metrics.reachByPod.clear();
    await site.settle();
    expect(site.status.health).toBe('3/3');
  });

  test('after member remove from three to one, the status shows one voter beside three pods', async () => {
    const site = await start(version);
    site.keepMembers(1);
    await site.settle();
    expect(site.status).toMatchObject({ leader: 'etcd-0', health: '1/1' });
    expect(await site.tryDeleting('etcd-1', 'etcd-2')).toEqual(['allowed', 'allowed']);
  });

  test('after a restore with new ids, the status records them, although a member is down', async () => {
    const site = await start(version);
    site.etcd = new FakeEtcd(PODS);
    const ids = ['b1', 'b2', 'b3'].map(parseMemberId);
    for (const [index, member] of site.etcd.members.entries()) Object.assign(member, { id: ids[index] });
    site.etcd.setLeader('etcd-0');
    // The new members have never heard of the old ones.
    for (const pod of PODS) site.metrics.reports.set(pod, { disconnectedPeers: ids.slice(2) });
    site.crash('etcd-2');
    await site.settle();
    expect([site.status.health, listRecordedIds(site)]).toEqual(['2/3', ids]);
    expect(await site.tryDeleting('etcd-1', 'etcd-2')).toEqual(['QuorumAtRisk', 'allowed']);
  });
});
