import { timeLeft } from '../../webhook/admission/deadline.ts';
import { GuardSourceError, type GuardedCluster } from '../../webhook/admission/guard-source.ts';
import { prevailing } from '../../cluster/guards/auto-made.ts';
import { unreadCluster, type ClusterReader } from '../../cluster/guards/cluster-reader.ts';
import { decodeGuard, guardsIn, type EtcdGuard } from '../../cluster/guards/guard-resource.ts';
import { podFacts, type LivePod } from '../../cluster/members/live-pod.ts';
import { isNamespaceTerminating } from '../../cluster/guards/protection.ts';
import { isSuspended, selectingOf } from '../../cluster/guards/selecting-guards.ts';
import { type KubernetesObject, API_MS } from '../../cluster/api/api.ts';
import { keepsDataOn, losesDataAnyway, podToCome } from './claim-users.ts';
import type { ClaimRequest } from './claim-request.ts';

/** A claim that holds an etcd's data, as it was just read: ledger first, then pods and claims. */
export interface GuardedClaim {
  /** One for each EtcdGuard that selects its pods; with them and its ledger if there is one alone. */
  readonly clusters: readonly [GuardedCluster, ...GuardedCluster[]];
  /** Pods that keep data on it, there or to come. */
  readonly pods: readonly LivePod[];
  readonly lost: boolean;
}

/** null: no pod that an EtcdGuard selects keeps data on it. Rejects with an ApiError or a GuardSourceError. */
export async function readClaim(
  request: ClaimRequest,
  reader: ClusterReader,
  withinMs: number,
): Promise<GuardedClaim | null> {
  const { namespace } = request;
  const left = timeLeft(withinMs, API_MS);
  const objects = await reader.reads.list(guardsIn(namespace), {}, left());
  if (objects.length === 0 || (await isNamespaceTerminating(reader.reads, namespace, left())))
    return null;
  const found = await Promise.all(objects.map((object) => usersBy(object, request, reader, left)));
  const [only, ...others] = prevailing(found.filter((one) => one !== null));
  if (only === undefined) return readToCome(request, objects, reader, left);
  const { pods, lost, cluster } = only;
  if (others.length === 0) return { clusters: [cluster], pods, lost };
  return { clusters: [unreadCluster(only), ...others.map(unreadCluster)], pods, lost: false };
}

/** A guard with those of its pods that keep data on the claim; null: none does. */
async function usersBy(
  object: KubernetesObject,
  request: ClaimRequest,
  reader: ClusterReader,
  left: () => number,
) {
  if (object.metadata.deletionTimestamp !== undefined) return null;
  const { guard, fault } = decodeGuard(object);
  if (guard === undefined) {
    throw new GuardSourceError(`EtcdGuard ${object.metadata.name} is not valid: ${fault}`);
  }
  // What stands for a member has none of its data.
  if (guard.spec.members.runOn === 'Nodes') return null;
  const resolved = await reader.resolve(object, left);
  const { cluster, reading } = resolved;
  if (reading === null) {
    throw new GuardSourceError(`etcd-guard can't find out who uses it: ${cluster.fault ?? ''}`);
  }
  const all = reading.live.map((pod) => ({ pod, spec: guard.spec, reads: reading.reads, left }));
  const keeping = await Promise.all(all.map((one) => keepsDataOn(request.name, one)));
  const users = all.filter((_, at) => keeping[at]);
  const pods = users.map(({ pod }) => pod);
  const [first] = pods;
  if (first === undefined) return null;
  const lost = (await Promise.all(users.map(losesDataAnyway))).every(Boolean);
  return { ...resolved, cluster: reader.cluster(reading, targetOf(request, first)), pods, lost };
}

function targetOf({ claimUid, name: claim }: ClaimRequest, { name }: LivePod) {
  return { uid: claimUid ?? '', name, claim };
}

/** Between two pods of a StatefulSet its claim is as much in use as before. */
async function readToCome(
  request: ClaimRequest,
  objects: readonly KubernetesObject[],
  reader: ClusterReader,
  left: () => number,
): Promise<GuardedClaim | null> {
  const { namespace, name } = request;
  const pod = await podToCome(namespace, name, reader.reads, left);
  if (pod === null) return null;
  const [only, ...others] = selectingOf(objects, pod);
  if (only === undefined || only.guard === null) return null;
  if (!(await keepsDataOn(name, { pod, spec: only.guard.spec, reads: reader.reads, left })))
    return null;
  const users = { pods: [pod], lost: false };
  if (others.length > 0 || isSuspended(only)) {
    return { ...users, clusters: [unreadCluster(only), ...others.map(unreadCluster)] };
  }
  const { cluster, reading } = await reader.resolve(only.object, left);
  const read = reading === null ? cluster : reader.cluster(reading, targetOf(request, pod));
  return { ...users, clusters: [withPod(read, pod, only.guard)] };
}

/** Its member is told by its name alone, and is silent. */
function withPod(cluster: GuardedCluster, pod: LivePod, { spec }: EtcdGuard): GuardedCluster {
  if (cluster.pods.some(({ name }) => name === pod.name)) return cluster;
  return { ...cluster, pods: [...cluster.pods, { ...podFacts(pod, spec), address: null }] };
}
