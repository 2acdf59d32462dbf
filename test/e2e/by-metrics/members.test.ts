// Changes of the member list, which the metrics show exactly only from etcd 3.6 on.
import { afterAll, beforeAll, describe, inject, test } from 'vitest';
import { ALLOWED, DataOnlyCluster, getClaimPath, POLL } from '../../harness/installations/data-only-cluster.ts';
import {
  hasExactMemberList,
  IN_ORDER,
  LOGINS,
  QUORUM_AT_RISK,
  SecuredEtcd,
} from '../../harness/installations/secured-etcd.ts';
import { until } from '../../harness/processes/until.ts';

let cluster: DataOnlyCluster;

beforeAll(async () => {
  cluster = await DataOnlyCluster.start(inject('program'), '127.0.173');
});

afterAll(() => cluster?.stop());

/** Removes the members and at once scales down, as a chart's hook and Helm do. Neither retries. Returns the warnings. */
async function shrink(secured: SecuredEtcd, replicas: number): Promise<string> {
  const { etcd } = secured;
  for (const pod of (await secured.listPods()).slice(replicas).toReversed()) await etcd.removeMember(pod);
  return cluster.checkout.paste(`kubectl scale statefulset etcd -n ${etcd.namespace} --replicas=${replicas} 2>&1`);
}

/** Replaces the pod's dead member by a learner on a new PVC. */
async function replaceByLearner({ etcd }: SecuredEtcd, pod: string): Promise<void> {
  await etcd.removeMember(pod);
  const deleteClaim = () => cluster.admin.delete(getClaimPath(etcd, `data-${pod}`)).then(() => true);
  await until(`the PVC of ${pod} is deleted`, deleteClaim, { timeoutMs: POLL.timeout });
  await etcd.rejoin(pod, { isLearner: true });
}

describe.each([
  ['a leader that stays', 'etcd-0', 'etcd-0'],
  ['the leader among the removed', 'etcd-3', 'etcd-1'],
])('member remove and a scale-down at once, with %s', (_, leaderOfFive, leaderOfThree) => {
  describe.concurrent.each(LOGINS)('and %s', (barrier) => {
    let secured: SecuredEtcd;

    beforeAll(async () => {
      secured = await SecuredEtcd.installProtected(cluster, { barrier, replicas: 5 });
    });

    afterAll(() => secured?.remove());

    test('passes from five to three, and then one follower can be deleted', IN_ORDER, async ({ expect }) => {
      await secured.etcd.moveLeader(leaderOfFive);
      await secured.awaitProtection(5);
      expect(await shrink(secured, 3)).not.toMatch(/still counts/);
      await secured.awaitProtection(3);

      const { follower, otherFollower } = await secured.readRoles();
      await secured.setCordoned([follower], true);
      expect(await secured.delete(follower)).toBe(ALLOWED);
      expect(await secured.judge(otherFollower)).toMatch(QUORUM_AT_RISK);
      await secured.setCordoned([follower], false);
    });

    test('passes from three to one, and then a drain finishes', IN_ORDER, async ({ expect }) => {
      await secured.awaitProtection(3);
      await secured.etcd.moveLeader(leaderOfThree);
      await secured.awaitProtection(3);
      expect(await shrink(secured, 1)).not.toMatch(/still counts/);
      await secured.etcd.awaitRollout();

      expect(await secured.drain('etcd-0')).toContain('pod/etcd-0 evicted');
      await secured.awaitProtection(1);
      expect(await secured.etcd.hasData()).toBe(true);
    });
  });
});

describe.concurrent.each(LOGINS)('one member with %s', (barrier) => {
  let secured: SecuredEtcd;

  beforeAll(async () => {
    secured = await SecuredEtcd.installProtected(cluster, { barrier, replicas: 1 });
  });

  afterAll(() => secured?.remove());

  test('grows to three, whose quorum is then protected', IN_ORDER, async ({ expect }) => {
    const { etcd } = secured;
    for (const replicas of [2, 3]) {
      await etcd.addMember(`etcd-${replicas - 1}`);
      // The list of peers in the template changes, so the other pods are rolled out too.
      await etcd.install({ replicas, state: 'existing' });
      await secured.awaitProtection(replicas);
    }
    expect(await etcd.hasData('etcd-2')).toBe(true);

    await etcd.moveLeader('etcd-0');
    await expect
      .poll(() => secured.kubectl('get etcdguard etcd -o jsonpath={.spec.policy.quorum}'), POLL)
      .toBe('Enforce');
    await secured.kill('etcd-2');
    expect(await secured.judge('etcd-1')).toMatch(QUORUM_AT_RISK);
  });

  test('a learner that replaces a voter does not count until it is promoted', IN_ORDER, async ({ expect }) => {
    const { etcd } = secured;
    await replaceByLearner(secured, 'etcd-2');

    const members = expect.arrayContaining([expect.objectContaining({ pod: 'etcd-2', role: 'Learner' })]);
    await expect.poll(() => secured.readStatus(), POLL).toMatchObject({ health: '2/2', members });
    expect(await secured.judge('etcd-1')).toMatch(QUORUM_AT_RISK);
    expect(await secured.judge('etcd-2')).toBe(ALLOWED);

    await etcd.promoteMember('etcd-2');
    await secured.awaitProtection(3);
    expect(await secured.judge((await secured.readRoles()).follower)).toBe(ALLOWED);
  });
});

test.concurrent.for(LOGINS)(
  'with %s, voters that were scaled away without member remove count only from etcd 3.6 on',
  async (barrier, { expect, onTestFinished }) => {
    const secured = await SecuredEtcd.installProtected(cluster, { barrier, replicas: 5 });
    onTestFinished(() => secured.remove());
    await secured.etcd.moveLeader('etcd-0');
    await secured.awaitProtection();
    await secured.etcd.scale(3);

    // Three of five voters are left, so the quorum needs each. That the estimate misses it is a documented limit.
    const [health, verdict] = (await hasExactMemberList()) ? ['3/5', QUORUM_AT_RISK] : ['3/3', ALLOWED];
    await expect.poll(() => secured.readStatus(), POLL).toMatchObject({ health, reservations: [] });
    expect(await secured.judge('etcd-1')).toMatch(verdict);
  },
);

test.concurrent('a learner that starts from a snapshot is told from a voter only from etcd 3.6 on', async (context) => {
  const { expect, onTestFinished } = context;
  const secured = await SecuredEtcd.installProtected(cluster, { barrier: 'a password', replicas: 3, snapshotCount: 3 });
  onTestFinished(() => secured.remove());
  await secured.rollOut();
  await secured.etcd.moveLeader('etcd-0');
  await secured.awaitProtection();
  await secured.kill('etcd-2');
  await replaceByLearner(secured, 'etcd-2');

  // The quorum needs both voters. That an older etcd calls this learner a voter is a documented limit.
  const [health, role, verdict] = (await hasExactMemberList())
    ? ['2/2', 'Learner', QUORUM_AT_RISK]
    : ['3/3', 'Follower', ALLOWED];
  const members = expect.arrayContaining([expect.objectContaining({ pod: 'etcd-2', role, health: 'Healthy' })]);
  await cluster.awaitNewStatus(secured.etcd);
  await expect.poll(() => secured.readStatus(), POLL).toMatchObject({ health, members });
  expect(await secured.judge((await secured.readRoles()).follower)).toMatch(verdict);
});
