import { afterAll, beforeAll, describe, expect, inject, test } from 'vitest';
import { GuardedCluster, type GuardedEtcd } from '../harness/guarded-cluster.ts';
import { until } from '../harness/until.ts';

const ROLE = 'etcd-guard.io/role';

// The policy itself is tried in admission-policies.test.ts.
describe('role labels, with the permissions of the component role-floor', { timeout: 120_000 }, () => {
  let cluster: GuardedCluster;
  let etcd: GuardedEtcd;

  beforeAll(async () => {
    cluster = await GuardedCluster.start(inject('program'), {
      args: ['--role-labels'],
      manifests: ['components/role-floor/rbac.yaml'],
    });
    etcd = await cluster.addEtcd({ name: 'etcd', firstHost: 151 });
  });

  afterAll(async () => {
    await cluster?.stop();
  });

  /** Waits until every pod is labelled with what its member is. */
  async function waitForRoleLabels(): Promise<void> {
    await until(
      'the labels are those of the members',
      async () => {
        const { name: leader } = await etcd.etcd.waitForLeader();
        const pods = await Promise.all(etcd.etcd.members.map(({ name }) => etcd.readPod(name)));
        const labelled = pods.map((pod) => pod?.metadata.labels?.[ROLE]);
        const right = etcd.etcd.members.map(({ name }) => (name === leader ? 'leader' : 'follower'));
        return labelled.join() === right.join();
      },
      { timeoutMs: 45_000 },
    );
  }

  test('follow the leadership, also after a hand-off', async () => {
    await waitForRoleLabels();
    const { leader, first } = await etcd.readRoles();
    await etcd.etcd.moveLeader(first.name);
    await waitForRoleLabels();
    await etcd.evict(first.name);
    await etcd.waitUntilGone(first.name);
    await etcd.bringBack(first);
    await waitForRoleLabels();
    expect((await etcd.etcd.waitForLeader()).name).not.toBe(first.name);
    expect((await etcd.readPod(leader.name))?.metadata.labels?.['app']).toBe('etcd');
  });
});
