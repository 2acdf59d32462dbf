import { afterAll, beforeAll, describe, expect, inject, it } from 'vitest';
import { GuardedCluster, type GuardedEtcd } from '../harness/guarded-cluster.ts';
import { until } from '../harness/until.ts';

const policy = { unknown: 'AllowUntilSeen' };
/** Nothing listens there. */
const WRONG = { members: { port: 1 }, policy };

describe('an EtcdGuard with unknown: AllowUntilSeen', () => {
  let cluster: GuardedCluster;
  let etcd: GuardedEtcd;

  beforeAll(async () => {
    cluster = await GuardedCluster.start(inject('program'));
    etcd = await cluster.addEtcd({ name: 'etcd', firstHost: 171, guard: { policy } });
  });

  afterAll(async () => {
    await cluster?.stop();
  });

  async function shows(reason: RegExp): Promise<void> {
    await until(
      `kubectl shows ${reason.source}`,
      async () => {
        const { stdout } = await cluster.api.kubectl('get', 'eg', 'etcd', '--no-headers');
        expect(stdout).toMatch(reason);
        return true;
      },
      { timeoutMs: 60_000 },
    );
  }

  async function inForce(): Promise<readonly number[]> {
    const all = await Promise.all(
      cluster.replicas.map((one) => one.samples('etcdguard_in_force{')),
    );
    return all
      .flatMap((samples) => Object.entries(samples))
      .flatMap(([series, value]) => (series.includes('guard="etcd"') ? [value] : []));
  }

  it('blocks nothing before it has reached its etcd, and says why it does not', async () => {
    expect(await cluster.api.kubectl('delete', 'eg', 'etcd')).toMatchObject({ exitCode: 0 });
    await etcd.applyGuard(WRONG);
    await shows(/ NotInForceConnectionRefused /);
    expect(await inForce()).toEqual([0]);

    const { leader, first } = await etcd.roles();
    const removed = await etcd.remove(leader.name, '--dry-run=server');
    expect(removed.exitCode).toBe(0);
    expect(removed.stderr).toContain(
      `EtcdGuard default/etcd is not in force yet: it has never reached a quorum of its etcd, so ${leader.name} goes unjudged.`,
    );
    await etcd.evict(first.name);
    await etcd.isGone(first.name);
    await etcd.bringBack(first);
  });

  it('blocks no ordinary pod that a guard is there to inject files into, whatever its policy', async () => {
    const { api } = cluster;
    const labels = { app: 'web' };
    await api.apply(
      {
        apiVersion: 'etcd-guard.io/v1alpha1',
        kind: 'EtcdGuard',
        metadata: { name: 'web', namespace: 'default' },
        spec: { selector: { matchLabels: labels }, inject: { readinessGate: true } },
      },
      {
        apiVersion: 'v1',
        kind: 'Pod',
        metadata: { name: 'web-0', namespace: 'default', labels },
        spec: { nodeName: 'none', containers: [{ name: 'web', image: 'web:1' }] },
      },
    );
    const removed = await etcd.remove('web-0', '--wait=false');
    expect(removed).toMatchObject({ exitCode: 0 });
    expect(removed.stderr).not.toContain('etcd');
  });

  it('is in force once it has, and stays so when its etcd is out of reach', async () => {
    await etcd.applyGuard();
    const waited = await cluster.api.kubectl(
      'wait',
      '--for=condition=InForce',
      'eg/etcd',
      '--timeout=60s',
    );
    expect(waited).toMatchObject({ exitCode: 0 });
    await until('the metric says so', async () => (await inForce()).join() === '1');

    await etcd.applyGuard(WRONG);
    const { leader, second } = await etcd.roles();
    expect((await etcd.remove(leader.name)).stderr).toContain(
      "etcd-guard can't reach etcd cluster",
    );
    await expect(etcd.evict(second.name)).rejects.toThrow(/etcd-guard can't reach etcd cluster/);
    await shows(/ NoAgreedMemberList /);
    await etcd.applyGuard();
  });
});
