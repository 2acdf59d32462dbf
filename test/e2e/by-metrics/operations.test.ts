// Everyday operations and repairs work on an etcd cluster that etcd-guard asks by its metrics.
import { setTimeout as delay } from 'node:timers/promises';
import { afterAll, beforeAll, describe, inject, test } from 'vitest';
import {
  ALLOWED,
  DataOnlyCluster,
  getClaimPath,
  findPrintedCommand,
  getGuardPath,
  POLL,
  PROTECTED,
  withTitles,
} from '../../harness/installations/data-only-cluster.ts';
import {
  hasExactMemberList,
  IN_ORDER,
  LEADER_PROTECTED,
  LOGINS,
  QUORUM_AT_RISK,
  SecuredEtcd,
} from '../../harness/installations/secured-etcd.ts';
import { waitUntilGone } from '../../harness/kubernetes/gone.ts';
import { until } from '../../harness/processes/until.ts';

let cluster: DataOnlyCluster;

beforeAll(async () => {
  cluster = await DataOnlyCluster.start(inject('program'), '127.0.172');
});

afterAll(() => cluster?.stop());

describe.each([1, 2, 3])('everyday operations with replicas=%i', (replicas) => {
  describe.concurrent.each(withTitles(LOGINS.map((barrier) => ({ barrier, replicas }))))('%s', (_, setup) => {
    let secured: SecuredEtcd;

    beforeAll(async () => {
      secured = await SecuredEtcd.installProtected(cluster, setup);
    });

    afterAll(() => secured?.remove());

    test.for(replicas === 1 ? (['leader'] as const) : (['leader', 'follower'] as const))(
      "a drain of the %s's node finishes",
      IN_ORDER,
      async (role, { expect }) => {
        const pod = (await secured.readRoles())[role];
        expect(await secured.drain(pod)).toContain(`pod/${pod} evicted`);
        await secured.awaitProtection();
        expect(await secured.etcd.hasData(pod)).toBe(true);
      },
    );

    test('a rollout finishes, and stops one member at a time', IN_ORDER, async ({ expect }) => {
      expect(await secured.etcd.countFewestRunning(() => secured.rollOut())).toBe(replicas - 1);
      await secured.awaitProtection();
      expect(await secured.etcd.hasData()).toBe(true);
    });

    test('helm uninstall finishes, and a new release on the kept PVCs is protected', IN_ORDER, async ({ expect }) => {
      const { etcd } = secured;
      await etcd.uninstall();
      await cluster.awaitNewStatus(etcd);
      for (const verdict of await cluster.judgeData(etcd)) expect(verdict).toMatch(PROTECTED);

      await etcd.install();
      expect(await etcd.hasData()).toBe(true);
      await secured.awaitProtection();
    });

    test('opting out ends the protection, and opting in brings it back', IN_ORDER, async ({ expect }) => {
      const { leader } = await secured.readRoles();
      await secured.kubectl('label statefulset etcd etcd-guard.io/protect=disabled');
      await waitUntilGone(cluster, getGuardPath(secured.etcd), POLL.timeout);
      await expect.poll(() => secured.judge(leader), POLL).toBe(ALLOWED);

      await secured.kubectl('label statefulset etcd etcd-guard.io/protect-');
      await secured.awaitProtection();
    });

    test('none of that has ended the protection', IN_ORDER, async ({ expect }) => {
      expect((await secured.listWarnings()).join('\n')).not.toMatch(/^(MetricsLost|NeedsSecrets)/m);
    });
  });
});

describe.concurrent.each(LOGINS)('repairs of three members with %s', (barrier) => {
  let secured: SecuredEtcd;

  beforeAll(async () => {
    secured = await SecuredEtcd.installProtected(cluster, { barrier, replicas: 3 });
    await secured.rollOut();
  });

  afterAll(() => secured?.remove());

  test("a dead member's pod can be deleted, and the others can't", IN_ORDER, async ({ expect }) => {
    await secured.awaitProtection();
    const { leader, follower, otherFollower } = await secured.readRoles();
    await secured.kill(follower);
    expect(await secured.judge(otherFollower)).toMatch(QUORUM_AT_RISK);
    expect(await secured.judgeEviction(leader)).toMatch(LEADER_PROTECTED);
    expect(await secured.delete(follower)).toBe(ALLOWED);
  });

  test("a dead member's PVC can be deleted, and a new member takes its place", IN_ORDER, async ({ expect }) => {
    await secured.awaitProtection();
    const { etcd } = secured;
    const claim = getClaimPath(etcd, 'data-etcd-2');
    await secured.kill('etcd-2');
    await expect.poll(() => cluster.judge(claim), POLL).toBe(ALLOWED);
    expect(await cluster.judge(getClaimPath(etcd, 'data-etcd-0'))).toMatch(PROTECTED);
    await etcd.removeMember('etcd-2');
    await cluster.admin.delete(claim);

    await etcd.rejoin('etcd-2');
    expect(await etcd.hasData('etcd-2')).toBe(true);
    // Before etcd 3.6, the metrics still show the removed member.
    await secured.awaitProtection();
    expect(await secured.judge((await secured.readRoles()).follower)).toBe(ALLOWED);
    await cluster.awaitProtection(etcd);
  });

  test.for([2, 3])('after %i members have died, their pods can be deleted', IN_ORDER, async (count, { expect }) => {
    await secured.awaitProtection();
    const dead = secured.etcd.pods.slice(0, count);
    await secured.kill(...dead);
    for (const pod of secured.etcd.pods.slice(count)) expect(await secured.judge(pod)).toMatch(/Reason: /);
    for (const pod of dead) expect(await secured.delete(pod)).toBe(ALLOWED);
    await secured.awaitProtection();
    expect(await secured.etcd.hasData()).toBe(true);
  });

  test('a NOSPACE alarm holds up no drain, and the leader stays protected', IN_ORDER, async ({ expect }) => {
    await secured.awaitProtection();
    const { leader, follower } = await secured.readRoles();
    await secured.etcd.raiseAlarm('Nospace', follower);
    await expect(secured.etcd.etcdctl('put probe 1')).rejects.toThrow('database space exceeded');
    expect(await secured.judge(leader)).toMatch(LEADER_PROTECTED);
    expect(await secured.judge(follower)).toBe(ALLOWED);
    expect(await secured.drain(leader)).toContain(`pod/${leader} evicted`);
    await secured.awaitProtection();
    await secured.etcd.etcdctl('alarm disarm');
  });

  test('a CORRUPT alarm denies each voter until it is disarmed, and the denial says so', IN_ORDER, async (context) => {
    const { expect } = context;
    await secured.awaitProtection();
    const { etcd } = secured;
    const { follower } = await secured.readRoles();
    await etcd.raiseAlarm('Corrupt', follower);
    await expect.poll(() => secured.judge(follower), POLL).not.toBe(ALLOWED);
    for (const pod of etcd.pods) {
      const denial = await secured.judgeEviction(pod);
      expect(denial).toContain('CORRUPT alarm');
      expect(denial).toContain('#an-alarm-is-raised');
    }
    await cluster.awaitNewStatus(etcd);
    expect(await secured.readCondition('MetricsReachable')).toMatchObject({ status: 'True' });

    await etcd.etcdctl('alarm disarm');
    await expect.poll(() => secured.judge(follower), POLL).toBe(ALLOWED);
  });
});

/** Stops reading the leader's log, and returns once its reads hang, which they do after it has tried to log a slow one. */
async function blockLog({ etcd }: SecuredEtcd, leader: string): Promise<void> {
  const request = (path: string, init: RequestInit = {}) =>
    fetch(`http://${etcd.getHost(leader)}:2379${path}`, { ...init, signal: AbortSignal.timeout(5_000) }).then(
      (response) => response.text().then(() => 'answered'),
      (error: Error) => error.name,
    );
  const log = etcd.getProcess(leader);
  const resumeReading = log.leaveUnread('stderr');
  // Until its log is read, the process does not count as ended.
  void until(`${leader} has ended`, () => !log.running, { timeoutMs: 600_000 }).then(resumeReading, resumeReading);
  // etcd logs the name of a failed login, so long names fill the pipe.
  const logIn = { method: 'POST', body: JSON.stringify({ name: 'x'.repeat(200_000), password: 'wrong' }) };
  await until('the pipe is full', async () => (await request('/v3/auth/authenticate', logIn)) === 'TimeoutError');

  const followers = etcd.pods.filter((pod) => pod !== leader).map((pod) => etcd.getProcess(pod));
  await until(`the reads of ${leader} hang`, async () => {
    for (const follower of followers) follower.pause();
    const read = request('/health');
    // etcd logs a read that takes over 100 ms.
    await delay(200);
    for (const follower of followers) follower.resume();
    return (await read) === 'TimeoutError';
  });
}

test.concurrent.for(['metrics', 'the client'])(
  'with %s, each denial names a leader whose log is not read, and has the override that replaces it',
  async (access, { expect, onTestFinished }) => {
    const secured = await SecuredEtcd.installProtected(cluster, { barrier: 'a password', replicas: 3 });
    onTestFinished(() => secured.remove());
    const { etcd } = secured;
    if (access === 'the client') {
      await cluster.checkout.paste(`etcd-guard init etcd -n ${etcd.namespace} | kubectl apply -f -`);
      await expect.poll(() => secured.readCondition('MetricsReachable'), POLL).toBeUndefined();
      await secured.awaitProtection();
    }
    const { leader, follower } = await secured.readRoles();
    await blockLog(secured, leader);
    expect(await secured.write(follower)).toBe('OK');

    const denials = [await secured.judge(leader), await secured.judge(follower)];
    // A dry run transfers no leadership, so only a real eviction shows that the leader can't.
    const eviction = `${secured.getPodPath(leader)}/eviction`;
    denials.push(await cluster.admin.requestText('POST', eviction, { metadata: { name: leader } }).catch(String));
    for (const denial of denials) {
      expect(denial).toContain(`${leader} is stuck`);
      expect(denial).toContain(`kubectl annotate pod ${leader} `);
      expect(denial).not.toMatch(/delete a follower|handoff/);
    }

    await cluster.checkout.paste(findPrintedCommand(denials.join('\n'), 'kubectl annotate'));
    expect(await secured.delete(leader)).toBe(ALLOWED);
    await secured.awaitProtection();
    expect(await etcd.hasData(leader)).toBe(true);
  },
);

test.concurrent('from etcd 3.6 on, a learner that has not started holds a follower, and is named', async (context) => {
  const { expect, onTestFinished } = context;
  const secured = await SecuredEtcd.installProtected(cluster, { barrier: 'a password', replicas: 3 });
  onTestFinished(() => secured.remove());
  const { etcd } = secured;
  const { follower } = await secured.readRoles();
  await etcd.addMember('etcd-3', { isLearner: true });
  const [, id] = /^(\w+), unstarted/m.exec(await etcd.etcdctl('member list')) ?? [];

  await cluster.awaitNewStatus(etcd);
  const verdict = (await hasExactMemberList()) ? `member ${id} has no pod (it may be a learner` : ALLOWED;
  await expect.poll(() => secured.judge(follower), POLL).toContain(verdict);
  await etcd.etcdctl(`member remove ${id}`);
  await expect.poll(() => secured.judge(follower), POLL).toBe(ALLOWED);
});
