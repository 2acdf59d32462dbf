// The leader, the voters and the verdicts of an EtcdGuard that asks etcd by its metrics.
import { describe, expect, test } from 'vitest';
import { parseMemberId } from '../../../../src/decision/member-id.ts';
import { FakeEtcd } from '../../../fakes/etcd.ts';
import { METRICS_VERSIONS } from '../../../fakes/etcd-metrics.ts';
import { PODS, REVIEW_TIMEOUT_MS } from '../../../faults/guarded-stateful-set.ts';
import { finish, SecuredEtcd, start } from './secured-etcd.ts';

const ROLLOUT = { userInfo: { username: 'system:serviceaccount:kube-system:statefulset-controller' } };

describe.each(METRICS_VERSIONS)('on etcd %s', (version) => {
  test("the leader's DELETE is denied, a follower's is allowed, and a second follower's is denied", async () => {
    const site = await start(version);
    const results = [await site.delete('etcd-0'), await site.delete('etcd-1'), await site.delete('etcd-2')];
    expect(results.map(({ outcome }) => outcome)).toEqual(['LeaderProtected', 'allowed', 'QuorumAtRisk']);
  });

  test('a drain or a rollout of the leader is allowed without a transfer, and is reserved', async () => {
    const site = await start(version);
    expect((await site.delete('etcd-0', { ...ROLLOUT, dryRun: true })).outcome).toBe('allowed');
    expect((await site.evict('etcd-0')).outcome).toBe('allowed');
    expect([site.etcd.calls, site.etcd.leader]).toEqual([[], 'etcd-0']);
    expect((await site.evict('etcd-1')).outcome).toBe('QuorumAtRisk');
  });

  test.each<[string, (site: SecuredEtcd) => void]>([
    ['is down', (site) => site.crash('etcd-2')],
    ['fails the proof', ({ metrics }) => metrics.reachByPod.set('etcd-2', 'stalls')],
  ])('a drain of the leader is denied if a follower %s', async (_, disturb) => {
    const site = await start(version);
    disturb(site);
    expect((await site.evict('etcd-0')).outcome).toBe('LeaderProtected');
  });

  test('of three evictions at once at three replicas of etcd-guard, one is allowed', async () => {
    const site = await start(version);
    const reviews = PODS.map((name) => site.reviewPod({ operation: 'CREATE', subResource: 'eviction', name }));
    const results = await finish(Promise.all(reviews));
    expect(results.filter(({ outcome }) => outcome === 'allowed')).toHaveLength(1);
  });

  test('the leader is the one that the metrics show now, not the one in the status', async () => {
    const site = await start(version);
    site.stop();
    site.etcd.setLeader('etcd-2');
    expect(await site.tryDeleting(...PODS)).toEqual(['allowed', 'allowed', 'LeaderProtected']);
  });

  test('a frozen member counts as a voter that is not healthy, although its pod is Ready', async () => {
    const site = await start(version);
    site.etcd.stop('etcd-2');
    site.metrics.reachByPod.set('etcd-2', 'hangs');
    expect(await site.tryDeleting(...PODS)).toEqual(['LeaderProtected', 'QuorumAtRisk', 'allowed']);
    const accesses = site.track(() => site.access);
    await site.settle(200_000);
    expect([...accesses]).toEqual(['metrics']);
  });

  test('a member behind a sidecar proxy that answers 503 is down, and its pod can be deleted', async () => {
    const site = await start(version);
    site.crash('etcd-2');
    site.metrics.reachByPod.set('etcd-2', 'proxyFails');
    expect(await site.tryDeleting(...PODS)).toEqual(['LeaderProtected', 'QuorumAtRisk', 'allowed']);
  });

  test("nothing is allowed while the leader's metrics do not answer", async () => {
    const site = await start(version);
    site.metrics.reachByPod.set('etcd-0', 'refuses');
    expect(await site.tryDeleting(...PODS)).toEqual(PODS.map(() => 'Unverifiable'));
    expect((await site.delete('etcd-1')).message).toMatch(/have a leader, but the metrics don't show.*NetworkPolicy/s);
  });

  test('nothing is allowed while two members claim to lead', async () => {
    const site = await start(version, { replicas: 5 });
    site.metrics.reports.set('etcd-1', { isLeader: true });
    expect(await site.tryDeleting(...PODS)).not.toContain('allowed');
  });

  test('the leader of another cluster is no rival, because it does not know the followers', async () => {
    const site = await start(version, { replicas: 5 });
    site.etcd.member('etcd-4').isAlone = true;
    // Its only peer runs elsewhere, so the pods show no second quorum.
    const { id } = site.etcd.member('etcd-4');
    const peer = parseMemberId('ff');
    site.metrics.reports.set('etcd-4', { connectedPeers: [peer], members: version === '3.6' ? [id, peer] : null });
    await site.settle();
    expect(site.status.leader).toBe('etcd-0');
  });

  test('a proof fails if the leader is cut off and still claims to lead, although the followers serve reads', async () => {
    const site = await start(version, { replicas: 5 });
    site.metrics.reachByPod.set('etcd-0', 'failsHealth');
    expect(await site.tryDeleting('etcd-1')).not.toEqual(['allowed']);
    expect(await site.evict('etcd-0')).toMatchObject({
      outcome: 'LeaderProtected',
      message: expect.stringContaining('etcd-0 did not serve a linearizable read (/health fails), although etcd-1'),
    });
  });

  test('a follower that wins an election during the proof is not deleted', async () => {
    const site = await start(version);
    site.stop();
    site.metrics.onRound = (page) => page === 'health' && site.etcd.setLeader('etcd-1');
    expect(await site.tryDeleting('etcd-1')).not.toEqual(['allowed']);
  });

  test('a proper shrink from five to three leaves three voters, one of which can be spared', async () => {
    const site = await start(version, { replicas: 5 });
    site.scaleDown(3);
    expect(await site.tryDeleting('etcd-1')).toEqual(['allowed']);
    await site.settle();
    expect(site.status).toMatchObject({ health: '3/3', expectedVoters: 3 });
  });

  test('a member whose pod is missing still counts, because the StatefulSet wants it', async () => {
    const site = await start(version);
    site.etcd.stop('etcd-2');
    site.api.remove('Pod', 'etcd-2');
    await site.settle(900_000);
    expect([site.status.health, await site.tryDeleting('etcd-1')]).toEqual(['2/3', ['QuorumAtRisk']]);
  });

  test('three voters that should be five are judged by the stored count', async () => {
    const site = await start(version, { replicas: 5 });
    site.keepMembers(3);
    await site.settle();
    expect(await site.tryDeleting('etcd-1')).toEqual(['QuorumAtRisk']);
  });

  test('a learner never counts as a healthy voter', async () => {
    const site = new SecuredEtcd(version, { replicas: 4 });
    site.etcd = new FakeEtcd(PODS, ['etcd-3']);
    await site.settle();
    site.crash('etcd-2');
    expect(await site.tryDeleting('etcd-1', 'etcd-3')).toEqual(['QuorumAtRisk', 'allowed']);
  });

  test('a NOSPACE alarm changes no verdict', async () => {
    const site = await start(version);
    site.etcd.alarms = { noSpace: [site.etcd.member('etcd-0').id] };
    expect(await site.tryDeleting(...PODS)).toEqual(['LeaderProtected', 'allowed', 'allowed']);
  });

  test('with a CORRUPT alarm, every running voter is denied, and the denial names the way out', async () => {
    const site = await start(version);
    site.etcd.alarms = { corrupt: [site.etcd.member('etcd-2').id] };
    await site.settle(200_000);
    const results = [await site.evict('etcd-0')];
    for (const pod of PODS) results.push(await site.delete(pod));
    for (const { message } of results) expect(message).toMatch(/CORRUPT.*#an-alarm-is-raised.*break-glass/s);
    expect([site.access, site.findCondition('Healthy')?.status]).toEqual(['metrics', 'False']);
    expect(site.status.disruptionsAllowed).toBe(0);
  });

  test('after a lost quorum, the survivor is kept, and the cluster is protected again when it returns', async () => {
    const site = await start(version);
    site.crash('etcd-1', 'etcd-2');
    await site.settle(200_000);
    expect([site.access, await site.tryDeleting('etcd-0')]).toEqual(['metrics', ['QuorumLost']]);
    for (const pod of PODS) site.etcd.start(pod);
    expect(await site.tryDeleting(...PODS)).toEqual(['LeaderProtected', 'allowed', 'allowed']);
  });

  test('in audit mode, the deletion of the leader is allowed with a warning', async () => {
    const site = await start(version, {}, { isAuditing: true });
    expect(await site.delete('etcd-0')).toMatchObject({
      outcome: 'allowed',
      warnings: expect.arrayContaining([expect.stringContaining('LeaderProtected')]),
    });
    expect([site.access, site.label]).toEqual(['metrics', 'auto']);
  });

  describe('a scale-down', () => {
    test.each([
      [5, 3],
      [3, 1],
    ])('from %i to %i passes at once after member remove, and is not told to be harmful', async (from, to) => {
      const site = await start(version, { replicas: from });
      site.keepMembers(to);
      const { outcome, warnings } = await site.scale(from, to);
      expect(outcome).toBe('allowed');
      expect(warnings.join()).not.toContain('still counts');
      for (let ordinal = from - 1; ordinal >= to; ordinal -= 1) {
        site.api.merge('StatefulSet', 'etcd', { spec: { replicas: to } });
        expect((await site.delete(`etcd-${ordinal}`, ROLLOUT)).outcome).toBe('allowed');
        site.api.remove('Pod', `etcd-${ordinal}`);
      }
    });

    test('from 3 to 1 is denied without member remove', async () => {
      expect((await (await start(version)).scale(3, 1)).outcome).toBe('QuorumAtRisk');
    });

    test('waits for the election that follows the removal of the leader', async () => {
      const site = await start(version, { replicas: 5 });
      site.keepMembers(3);
      for (const pod of PODS) site.metrics.reports.set(pod, { isLeader: false });
      setTimeout(() => site.metrics.reports.clear(), 2_000);
      expect((await site.scale(5, 3)).outcome).toBe('allowed');
    });

    test('is denied in time if no leader is elected', async () => {
      const site = await start(version, { replicas: 5 });
      site.crash('etcd-0', 'etcd-1', 'etcd-2');
      const startMs = Date.now();
      expect((await site.scale(5, 3)).outcome).toBe('Unverifiable');
      expect(Date.now() - startMs).toBeLessThan(REVIEW_TIMEOUT_MS);
    });
  });
});

describe('before etcd 3.6, a leader that is connected to no majority', () => {
  test('is not taken for a cluster of one unless it passes /health', async () => {
    const site = await start('3.5');
    site.crash('etcd-1', 'etcd-2');
    site.metrics.reports.set('etcd-0', { isLeader: true, hasLeader: true });
    await site.settle();
    expect([site.status.leader, site.status.expectedVoters]).toEqual([undefined, 3]);
    expect((await site.evict('etcd-0')).outcome).not.toBe('allowed');
  });

  test('has its disconnected peers counted as connected if they pass /health', async () => {
    const site = await start('3.5');
    const disconnectedPeers = site.etcd.members.slice(1).map(({ id }) => id);
    site.metrics.reports.set('etcd-0', { connectedPeers: [], disconnectedPeers });
    expect([(await site.delete('etcd-1')).outcome, (await site.delete('etcd-2')).outcome]).toEqual([
      'allowed',
      'QuorumAtRisk',
    ]);
  });
});

test('before etcd 3.6 and without a StatefulSet, a member without a pod counts for ten minutes', async () => {
  const site = await start('3.5', { replicas: 5 });
  for (const { pod } of site.etcd.members) site.api.merge('Pod', pod, { metadata: { ownerReferences: null } });
  for (const pod of ['etcd-3', 'etcd-4']) {
    site.etcd.stop(pod);
    site.api.remove('Pod', pod);
  }
  await site.settle(300_000);
  site.restart();
  await site.settle(540_000);
  expect([site.status.health, await site.tryDeleting('etcd-1')]).toEqual(['3/5', ['QuorumAtRisk']]);
  await site.settle(120_000);
  expect([site.status.health, await site.tryDeleting('etcd-1')]).toEqual(['3/3', ['allowed']]);
});

test('during an upgrade to etcd 3.6, the member list of one member makes the voters exact', async () => {
  const site = await start('3.5', { replicas: 5 });
  site.metrics.reports.set('etcd-2', { members: site.etcd.members.map(({ id }) => id) });
  site.scaleAway(3);
  await site.settle();
  expect([site.status.health, await site.tryDeleting('etcd-1')]).toEqual(['3/5', ['QuorumAtRisk']]);
});

describe('the limits of the estimate', () => {
  test.each([
    ['3.5', 'MemberListEstimated', '3/3', 'allowed'],
    ['3.6', 'MetricsAnswer', '3/5', 'QuorumAtRisk'],
  ] as const)(
    'after a scale-down from five to three without member remove, etcd %s shows %s and %s, and a follower gets %s',
    async (version, reason, health, outcome) => {
      const site = await start(version, { replicas: 5 });
      site.scaleAway(3);
      await site.settle();
      expect([site.findCondition('MetricsReachable')?.reason, site.status.health]).toEqual([reason, health]);
      expect(await site.tryDeleting('etcd-1')).toEqual([outcome]);
    },
  );

  test.each([
    ['3.5', 'allowed'],
    ['3.6', 'QuorumAtRisk'],
  ] as const)('beside two learners and a dead voter, etcd %s gives a follower %s', async (version, outcome) => {
    const site = new SecuredEtcd(version, { replicas: 5 });
    const learners = ['etcd-3', 'etcd-4'];
    site.etcd = new FakeEtcd(PODS, learners);
    // Before 3.6, a learner that has restarted may not say that it is one.
    for (const pod of learners) site.metrics.reports.set(pod, { isLearner: version === '3.6' });
    await site.settle();
    site.crash('etcd-2');
    expect(await site.tryDeleting('etcd-1')).toEqual([outcome]);
  });
});
