// Credentials take over from the metrics, and the metrics from a client that is locked out. The leader stays protected.
import { setTimeout as delay } from 'node:timers/promises';
import { afterAll, beforeAll, describe, inject, test } from 'vitest';
import {
  ALLOWED,
  DataOnlyCluster,
  getClaimPath,
  getGuardPath,
  getNamespacePath,
  POLL,
} from '../../harness/installations/data-only-cluster.ts';
import { IN_ORDER, LEADER_PROTECTED, LOGINS, SecuredEtcd } from '../../harness/installations/secured-etcd.ts';
import { until } from '../../harness/processes/until.ts';
import { ROOT_PASSWORD } from '../../harness/workloads/helm-etcd-chart.ts';

let cluster: DataOnlyCluster;

beforeAll(async () => {
  cluster = await DataOnlyCluster.start(inject('program'), '127.0.174');
});

afterAll(() => cluster?.stop());

/** Keeps asking to delete each leader while the work runs. Returns the paths of the leaders that were allowed. */
async function listGaps(all: readonly SecuredEtcd[], work: () => Promise<unknown>): Promise<readonly string[]> {
  const gaps = new Set<string>();
  const done = new AbortController();
  const probe = async (secured: SecuredEtcd): Promise<void> => {
    let leader = await secured.etcd.findLeader();
    while (!done.signal.aborted) {
      if ((await secured.judge(leader)) === ALLOWED) {
        // A busy machine can cause an election.
        const allowed = leader;
        leader = await secured.etcd.findLeader();
        if (leader === allowed) gaps.add(secured.getPodPath(leader));
      }
      await delay(100);
    }
  };
  await Promise.all([...all.map(probe), work().finally(() => done.abort())]);
  return [...gaps];
}

/** Waits until the metrics are no longer in use, and a PVC gets a verdict that only the etcd client can give. */
async function awaitLogin(secured: SecuredEtcd): Promise<void> {
  const isLoggedIn = async () =>
    (await secured.readCondition('MetricsReachable')) === undefined &&
    (await cluster.judge(getClaimPath(secured.etcd, 'data-etcd-0'))).includes('Reason: DataInUse');
  await until(`the EtcdGuard of ${secured.etcd.nodeName} logs in`, isLoggedIn, { timeoutMs: POLL.timeout });
  await secured.awaitProtection();
}

const readGuardUid = async ({ etcd }: SecuredEtcd) => (await cluster.admin.get(getGuardPath(etcd))).metadata.uid;

describe.concurrent('init', () => {
  test.for(LOGINS)('takes over the same EtcdGuard with %s', async (barrier, { expect, onTestFinished }) => {
    const secured = await SecuredEtcd.installProtected(cluster, { barrier, replicas: 3 });
    onTestFinished(() => secured.remove());
    const uid = await readGuardUid(secured);
    const gaps = await listGaps([secured], async () => {
      await cluster.checkout.paste(`etcd-guard init etcd -n ${secured.etcd.namespace} | kubectl apply -f -`);
      await awaitLogin(secured);
      await expect.poll(() => secured.kubectl('get etcdguards --show-labels'), POLL).not.toContain('made-by');
    });
    expect(gaps).toEqual([]);
    expect(await readGuardUid(secured)).toBe(uid);
  });

  test('leaves the metrics in use while the password is wrong', async ({ expect, onTestFinished }) => {
    const secured = await SecuredEtcd.installProtected(cluster, { barrier: 'a password', replicas: 3 });
    onTestFinished(() => secured.remove());
    const { etcd } = secured;
    const setPassword = (password: string) =>
      cluster.admin.patch(`${getNamespacePath(etcd)}/secrets/etcd`, { stringData: { password } });
    const file = `${etcd.namespace}.yaml`;
    await cluster.checkout.paste(`etcd-guard init etcd -n ${etcd.namespace} > ${file}`);
    await setPassword('outdated');

    const gaps = await listGaps([secured], async () => {
      await cluster.checkout.paste(`kubectl apply -f ${file}`);
      const failing = { status: 'False', reason: 'CredentialsFailing' };
      await expect.poll(() => secured.readCondition('Authenticated'), POLL).toMatchObject(failing);
      await cluster.awaitNewStatus(etcd);
      const { leader, follower } = await secured.readRoles();
      expect(await secured.judge(leader)).toMatch(LEADER_PROTECTED);
      expect(await secured.judge(follower)).toBe(ALLOWED);
      expect((await secured.run('status')).stdout).toContain("credentials in spec.members don't work");

      await setPassword(ROOT_PASSWORD);
      await awaitLogin(secured);
    });
    expect(gaps).toEqual([]);
    expect(await secured.readCondition('Authenticated')).toBeUndefined();
  });
});

describe('authentication that is turned on later', () => {
  let secured: SecuredEtcd;

  beforeAll(async () => {
    secured = await SecuredEtcd.installProtected(cluster, { barrier: 'nothing', replicas: 3 });
  });

  afterAll(() => secured?.remove());

  test('makes the EtcdGuard use the metrics, and ask for credentials', IN_ORDER, async ({ expect }) => {
    expect(await secured.readCondition('MetricsReachable')).toBeUndefined();
    const gaps = await listGaps([secured], async () => {
      await secured.etcd.enableAuthentication();
      await expect.poll(() => secured.readCondition('MetricsReachable'), POLL).toMatchObject({ status: 'True' });
      await secured.awaitProtection();
    });
    expect(gaps).toEqual([]);
    expect(await secured.readCondition('Authenticated')).toMatchObject({ reason: 'CredentialsMissing' });
    expect(await secured.readStatus()).toHaveProperty('quorumSeenTime');
    const alerting = /^etcdguard_unguarded_pods{.*reason="NeedsSecrets".*} 3$/m;
    await expect.poll(() => secured.readGuardMetrics(), POLL).toMatch(alerting);
  });

  test('holds up no rollout', IN_ORDER, async ({ expect }) => {
    expect(await secured.etcd.countFewestRunning(() => secured.rollOut())).toBe(2);
    await secured.awaitProtection();
    for (const verdict of await cluster.judgeData(secured.etcd)) expect(verdict).toMatch(/Reason: /);
  });

  test('ends the use of the metrics when it is turned off again', IN_ORDER, async ({ expect }) => {
    const gaps = await listGaps([secured], async () => {
      await secured.etcd.disableAuthentication();
      await awaitLogin(secured);
    });
    expect(gaps).toEqual([]);
  });
});

// It comes last, because it changes the installation.
test('autoProtect.secrets=true takes over each EtcdGuard', async ({ expect }) => {
  const all = await Promise.all(
    LOGINS.map((barrier) => SecuredEtcd.installProtected(cluster, { barrier, replicas: 3 })),
  );
  const uids = await Promise.all(all.map(readGuardUid));
  const gaps = await listGaps(all, async () => {
    await cluster.guard.install('autoProtect.secrets=true');
    await Promise.all(all.map(awaitLogin));
  });
  expect(gaps).toEqual([]);
  expect(await Promise.all(all.map(readGuardUid))).toEqual(uids);
});
