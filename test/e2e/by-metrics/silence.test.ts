// If etcd-guard loses the metrics, it falls back to keeping only the data, so that the cause can be repaired.
import { afterAll, beforeAll, describe, inject, test } from 'vitest';
import { ALLOWED, DataOnlyCluster, POLL, PROTECTED } from '../../harness/installations/data-only-cluster.ts';
import { IN_ORDER, LOGINS, SecuredEtcd } from '../../harness/installations/secured-etcd.ts';
import { until } from '../../harness/processes/until.ts';

const SILENCE_MS = 120_000;
const NEEDS_SECRETS = /^etcdguard_unguarded_pods{.*reason="NeedsSecrets".*} 3$/m;

let cluster: DataOnlyCluster;

beforeAll(async () => {
  cluster = await DataOnlyCluster.start(inject('program'), '127.0.175');
});

afterAll(() => cluster?.stop());

const listLosses = async (secured: SecuredEtcd) =>
  (await secured.listWarnings()).filter((warning) => warning.startsWith('MetricsLost'));

describe.concurrent.each(LOGINS)('a port that gets blocked, with %s', (barrier) => {
  let secured: SecuredEtcd;
  let blockedAtMs: number;

  beforeAll(async () => {
    secured = await SecuredEtcd.installProtected(cluster, { barrier, replicas: 3, hasFirewall: true });
    blockedAtMs = Date.now();
    await secured.etcd.blockPort();
  });

  afterAll(() => secured?.remove());

  test('denies each deletion, and says for how long', IN_ORDER, async ({ expect }) => {
    const silent = { status: 'False', reason: 'MetricsSilent' };
    await expect.poll(() => secured.readCondition('MetricsReachable'), POLL).toMatchObject(silent);
    for (const denial of await Promise.all(secured.etcd.pods.map((pod) => secured.judge(pod)))) {
      expect(denial).toContain('Reason: Unverifiable');
      expect(denial).toContain('NetworkPolicy');
      expect(denial).toMatch(/retry in \d+ s/);
    }
  });

  test('allows deletions after two minutes, and announces that', IN_ORDER, async ({ expect }) => {
    const patience = { timeoutMs: 2 * SILENCE_MS, intervalMs: 2_000 };
    await until('the silence ends', async () => (await secured.judge('etcd-0')) === ALLOWED, patience);
    // The status stores the beginning of the silence in whole seconds.
    expect(Date.now() - blockedAtMs).toBeGreaterThan(SILENCE_MS - 1_000);
    await expect.poll(() => listLosses(secured), POLL).toEqual([expect.stringContaining('for two minutes')]);
    await expect.poll(() => secured.readGuardMetrics(), POLL).toMatch(NEEDS_SECRETS);
  });

  test('then still keeps the data, and check approves nothing', IN_ORDER, async ({ expect }) => {
    for (const verdict of await cluster.judgeData(secured.etcd)) expect(verdict).toMatch(PROTECTED);
    await expect.poll(() => secured.kubectl('get etcdguards'), POLL).toContain('NeedsSecrets');
    expect(await secured.run('check etcd-0')).toMatchObject({ exitCode: 3 });
  });

  test('protects the pods again once the port is open', IN_ORDER, async ({ expect }) => {
    await secured.etcd.openPort();
    await secured.awaitProtection();
    expect(await secured.judge((await secured.readRoles()).follower)).toBe(ALLOWED);
    await expect.poll(() => secured.readGuardMetrics(), POLL).not.toMatch(NEEDS_SECRETS);
  });
});

test.concurrent('a rollout that removes the listener finishes, and ends the protection', async (context) => {
  const { expect, onTestFinished } = context;
  const secured = await SecuredEtcd.installProtected(cluster, { barrier: 'client certificates', replicas: 3 });
  onTestFinished(() => secured.remove());
  await secured.etcd.install({ metricsUrl: false });
  await expect.poll(() => listLosses(secured), POLL).toEqual([expect.stringContaining('no longer serves them')]);
  expect(await secured.judge(await secured.etcd.findLeader())).toBe(ALLOWED);
  // The last status may be from before the last pod was Ready.
  await cluster.awaitNewStatus(secured.etcd);
  for (const verdict of await cluster.judgeData(secured.etcd)) expect(verdict).toMatch(PROTECTED);

  await secured.etcd.install({ metricsUrl: true });
  await secured.awaitProtection();
});
