import { setTimeout as delay } from 'node:timers/promises';
import { until } from '../../test/harness/processes/until.ts';
import type { Installation } from '../apiserver/installation.ts';
import { Pod } from '../apiserver/pod.ts';
import { sumMetric } from '../counters.ts';
import { getNamespace } from '../guard-documents.ts';
import { createEtcd, forEachNumber } from '../tenants.ts';

/** Time for a replica to finish its start-up work. */
export const SETTLE_MS = 3_000;
/** The interval of checks at rest. For as long after a change or a replica's start, a cluster is checked more often. */
export const CHECK_INTERVAL_MS = 30_000;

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
  await createClusters(installation, followers.length + 1, size);
  while (followers.length < size)
    followers.push(await Pod.read(admin, getNamespace(followers.length + 1), follower.name));
  const namespace = getNamespace(size);
  return {
    followers,
    leader: await Pod.read(admin, namespace, leader.name),
    bystander: await Pod.create(admin, { namespace, name: 'shop-0' }),
  };
}

/** Replaces the replica and the evicted pods, which ends their reservations. */
export async function resetFleet(installation: Installation, fleet: Fleet, program: string): Promise<void> {
  const { leader, bystander, followers } = fleet;
  for (const pod of [leader, bystander]) await pod.replaceIfDisrupted();
  await forEachNumber(0, followers.length, async (index) => followers[index]?.replaceIfDisrupted());
  await restartAndSettle(installation, program, followers.length);
}

/** Creates the etcd clusters with these numbers, and waits until auto-protect has found them. */
export async function createClusters(installation: Installation, first: number, last: number): Promise<void> {
  const { admin } = installation.api;
  await forEachNumber(first, last + 1, async (index) => {
    const namespace = getNamespace(index);
    await admin.create('/api/v1/namespaces', { metadata: { name: namespace } });
    const metricsPort = installation.metricsPorts[index - 1];
    await createEtcd(admin, installation.etcd, { namespace, name: 'etcd', metricsPort });
  });
  await installation.waitUntilHealthy(last);
}

/** Replaces the replica, and waits until the new one has checked each cluster and finished its start-up work. */
export async function restartAndSettle(installation: Installation, program: string, clusters: number): Promise<void> {
  await installation.restartReplica(program);
  const areChecked = async (): Promise<boolean> =>
    (await sumMetric(installation.replica, 'etcdguard_cluster_has_leader')) === clusters;
  await until('the replica has checked all clusters', areChecked, { timeoutMs: 300_000, intervalMs: 1_000 });
  await delay(SETTLE_MS);
}
