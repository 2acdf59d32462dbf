// Ports that etcd-guard can't reach: silence denies, and only a changed spec ends the protection.
import { afterAll, beforeAll, describe, inject, test } from 'vitest';
import { readBlock } from '../../harness/docs/blocks.ts';
import { ALLOWED, DataOnlyCluster, POLL, PROTECTED } from '../../harness/installations/data-only-cluster.ts';
import { IN_ORDER, LOGINS, SecuredEtcd } from '../../harness/installations/secured-etcd.ts';

let cluster: DataOnlyCluster;

beforeAll(async () => {
  cluster = await DataOnlyCluster.start(inject('program'), '127.0.175');
});

afterAll(() => cluster?.stop());

const listWarnings = async (secured: SecuredEtcd, reason: string) =>
  (await secured.listWarnings()).filter((warning) => warning.startsWith(reason));

describe.concurrent.each(LOGINS)('a port that gets blocked, with %s', (barrier) => {
  let secured: SecuredEtcd;

  beforeAll(async () => {
    secured = await SecuredEtcd.installProtected(cluster, { barrier, replicas: 3, hasFirewall: true });
    await secured.etcd.blockPort();
  });

  afterAll(() => secured?.remove());

  test('denies each deletion, names both causes, and prints the override', IN_ORDER, async ({ expect }) => {
    const silent = { status: 'False', reason: 'MetricsSilent' };
    await expect.poll(() => secured.readCondition('MetricsReachable'), POLL).toMatchObject(silent);
    for (const denial of await Promise.all(secured.etcd.pods.map((pod) => secured.judge(pod)))) {
      expect(denial).toContain('Reason: Unverifiable');
      expect(denial).toContain('Either etcd is down or hangs, or a NetworkPolicy');
      expect(denial).toContain('etcd-guard.io/break-glass=');
    }
  });

  test('gets the Event PortUnreachable, and gives the alerts their cause', IN_ORDER, async ({ expect }) => {
    await expect.poll(() => listWarnings(secured, 'PortUnreachable'), POLL).not.toEqual([]);
    const metrics = await secured.readGuardMetrics();
    expect(metrics).toMatch(/^etcdguard_cluster_has_leader{.*} 0$/m);
    expect(metrics).not.toContain('etcdguard_auto_protect_idle');
  });

  test('allows deletions again once the port is open', IN_ORDER, async ({ expect }) => {
    await secured.etcd.openPort();
    await secured.awaitProtection();
    expect(await secured.judge((await secured.readRoles()).follower)).toBe(ALLOWED);
    expect(await listWarnings(secured, 'MetricsLost')).toEqual([]);
  });
});

test.concurrent("an upgrade that cuts the old pods off finishes after the manual's command", async (context) => {
  const { expect, onTestFinished } = context;
  const secured = await SecuredEtcd.installProtected(cluster, {
    barrier: 'a password',
    replicas: 3,
    hasFirewall: true,
  });
  onTestFinished(() => secured.remove());
  const values = { NAME: 'etcd', NS: secured.etcd.namespace };
  await secured.etcd.blockPort();
  const rollout = secured.rollOut();
  await expect
    .poll(() => listWarnings(secured, 'FailedDelete'), POLL)
    .toContainEqual(expect.stringContaining('Unverifiable'));
  expect(await secured.judge('etcd-2')).toContain('set policy.unknown: Allow');

  await cluster.checkout.paste(readBlock('docs/protect/auto-protect.md:allow-unknown', values));
  await rollout;
  expect(await secured.etcd.hasData()).toBe(true);
  await cluster.awaitNewStatus(secured.etcd);
  for (const verdict of await cluster.judgeData(secured.etcd)) expect(verdict).toMatch(PROTECTED);

  await cluster.checkout.paste(readBlock('docs/protect/auto-protect.md:deny-unknown', values));
  expect(await secured.judge('etcd-2')).toContain('Reason: Unverifiable');
});

test.concurrent.for(['a password', 'nothing'] as const)(
  'with %s, and only the port of the metrics open, the pods are protected through that port',
  async (barrier, { expect, onTestFinished }) => {
    const setup = { barrier, replicas: 3, metricsUrl: true, hasFirewall: true, isClientPortBlocked: true };
    const secured = await SecuredEtcd.installProtected(cluster, setup);
    onTestFinished(() => secured.remove());
    expect(await secured.judge((await secured.readRoles()).follower)).toBe(ALLOWED);
    expect(await secured.readCondition('MetricsReachable')).toMatchObject({ status: 'True' });

    await secured.etcd.openPort();
    const expected = barrier === 'nothing' ? undefined : 'True';
    await expect.poll(async () => (await secured.readCondition('MetricsReachable'))?.status, POLL).toBe(expected);
    await secured.awaitProtection();
  },
);

test.concurrent('a rollout that removes the listener finishes, and ends the protection', async (context) => {
  const { expect, onTestFinished } = context;
  const secured = await SecuredEtcd.installProtected(cluster, { barrier: 'client certificates', replicas: 3 });
  onTestFinished(() => secured.remove());
  await secured.etcd.install({ metricsUrl: false });
  await expect
    .poll(() => listWarnings(secured, 'MetricsLost'), POLL)
    .toEqual([expect.stringContaining('no longer serves them')]);
  expect(await secured.judge(await secured.etcd.findLeader())).toBe(ALLOWED);
  // The last status may be from before the last pod was Ready.
  await cluster.awaitNewStatus(secured.etcd);
  for (const verdict of await cluster.judgeData(secured.etcd)) expect(verdict).toMatch(PROTECTED);

  await secured.etcd.install({ metricsUrl: true });
  await secured.awaitProtection();
});
