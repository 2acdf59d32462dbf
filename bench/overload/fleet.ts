import { until } from '../../test/harness/processes/until.ts';
import type { Installation } from '../apiserver/installation.ts';
import { Pod } from '../apiserver/pod.ts';
import { sumMetric } from '../counters.ts';
import { getNamespace } from '../guard-documents.ts';
import { createEtcd, forEachNumber } from '../tenants.ts';

/** The pods of a burst, in many etcd clusters with a namespace each. One real etcd plays all of the clusters. */
export interface Fleet {
  /** One follower of each cluster. */
  readonly followers: readonly Pod[];
  readonly leader: Pod;
  /** A pod that is not etcd. */
  readonly bystander: Pod;
}

/** Adds etcd clusters until there are `size` of them, and waits until auto-protect has found them. */
export async function growFleet(installation: Installation, size: number, fleet?: Fleet): Promise<Fleet> {
  const { etcd } = installation;
  const { admin } = installation.api;
  const leader = await etcd.waitForLeader();
  const [follower = { name: 'none' }] = await etcd.listFollowers();
  const followers = [...(fleet?.followers ?? [])];
  await forEachNumber(followers.length + 1, size + 1, async (index) => {
    const namespace = getNamespace(index);
    await admin.create('/api/v1/namespaces', { metadata: { name: namespace } });
    await createEtcd(admin, etcd, { namespace, name: 'etcd' });
    followers.push(await Pod.read(admin, namespace, follower.name));
  });
  await installation.waitUntilHealthy(size);
  const namespace = getNamespace(size);
  return {
    followers,
    leader: await Pod.read(admin, namespace, leader.name),
    bystander: await Pod.create(admin, { namespace, name: 'shop-0' }),
  };
}

/** Replaces the replica and the evicted pods, which ends their reservations. Waits until each cluster has been checked. */
export async function resetFleet(installation: Installation, fleet: Fleet, program: string): Promise<void> {
  const { leader, bystander, followers } = fleet;
  for (const pod of [leader, bystander]) await pod.replaceIfDisrupted();
  await forEachNumber(0, followers.length, async (index) => followers[index]?.replaceIfDisrupted());
  await installation.restartReplica(program);
  const areChecked = async (): Promise<boolean> =>
    (await sumMetric(installation.replica, 'etcdguard_cluster_has_leader')) === followers.length;
  await until('the replica has checked all clusters', areChecked, { timeoutMs: 300_000, intervalMs: 1_000 });
}
