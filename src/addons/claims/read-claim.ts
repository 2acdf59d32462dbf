import { timeLeft } from '../../webhook/admission/deadline.ts';
import { GuardSourceError, type GuardedCluster } from '../../webhook/admission/guard-source.ts';
import type { PodFacts } from '../../decision/situation.ts';
import { prevailing } from '../../cluster/guards/auto-made.ts';
import { API_MS, unreadCluster, type ClusterReader } from '../../cluster/guards/cluster-reader.ts';
import { decodeGuard, guardsIn, type EtcdGuard } from '../../cluster/guards/guard-resource.ts';
import { podFacts, type LivePod } from '../../cluster/members/live-pod.ts';
import { isNamespaceTerminating } from '../../cluster/guards/protection.ts';
import { isSuspended, selectingOf } from '../../cluster/guards/selecting-guards.ts';
import type { KubernetesObject } from '../../cluster/api/api.ts';
import { keepsDataOn, podToCome } from './claim-users.ts';
import type { ClaimRequest } from './claim-request.ts';

export type ClaimReader = Pick<ClusterReader, 'reads' | 'resolve' | 'cluster'>;

/** A claim that holds an etcd's data, as it was just read: ledger first, then pods and claims. */
export interface GuardedClaim {
  /** One for each EtcdGuard that selects its pods; with them and its ledger if there is one alone. */
  readonly clusters: readonly [GuardedCluster, ...GuardedCluster[]];
  /** Pods that keep data on it, there or to come. */
  readonly pods: readonly string[];
  readonly lost: boolean;
}

interface Users {
  readonly object: KubernetesObject;
  readonly guard: EtcdGuard;
  readonly cluster: GuardedCluster;
  readonly pods: readonly string[];
}

/** null: no pod that an EtcdGuard selects keeps data on it. Rejects with an ApiError or a GuardSourceError. */
export async function readClaim(
  request: ClaimRequest,
  reader: ClaimReader,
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
  if (others.length > 0) {
    return { clusters: [unread(only), ...others.map(unread)], pods: only.pods, lost: false };
  }
  const losing = new Map(only.cluster.pods.map((pod) => [pod.name, pod.losing]));
  const lost = only.pods.every((pod) => losing.get(pod) !== undefined);
  return { clusters: [only.cluster], pods: only.pods, lost };
}

function unread({ object, guard }: Pick<Users, 'object' | 'guard'>): GuardedCluster {
  return unreadCluster({ object, guard, fault: '' });
}

/** The pods of one guard that keep data on the claim; null: none does. */
async function usersBy(
  object: KubernetesObject,
  request: ClaimRequest,
  reader: ClaimReader,
  left: () => number,
): Promise<Users | null> {
  if (object.metadata.deletionTimestamp !== undefined) return null;
  const { guard, fault } = decodeGuard(object);
  if (guard === undefined) {
    throw new GuardSourceError(`EtcdGuard ${object.metadata.name} is not valid: ${fault}`);
  }
  // What stands for a member has none of its data.
  if (guard.spec.members.runOn === 'Nodes') return null;
  const { cluster, reading } = await reader.resolve(object, left);
  if (reading === null) {
    throw new GuardSourceError(`etcd-guard can't find out who uses it: ${cluster.fault ?? ''}`);
  }
  const keeping = reading.live.map(async (pod) =>
    (await keepsDataOn(request.name, { pod, spec: guard.spec }, reading.reads, left))
      ? [pod.name]
      : [],
  );
  const pods = (await Promise.all(keeping)).flat();
  const [pod] = pods;
  if (pod === undefined) return null;
  return { object, guard, cluster: reader.cluster(reading, targetOf(request, pod)), pods };
}

function targetOf({ claimUid, name: claim }: ClaimRequest, name: string) {
  return { uid: claimUid ?? '', name, claim };
}

/** Between two pods of a StatefulSet its claim is as much in use as before. */
async function readToCome(
  request: ClaimRequest,
  objects: readonly KubernetesObject[],
  reader: ClaimReader,
  left: () => number,
): Promise<GuardedClaim | null> {
  const { namespace, name } = request;
  const pod = await podToCome(namespace, name, reader.reads, left);
  if (pod === null) return null;
  const [only, ...others] = selectingOf(objects, pod);
  if (only === undefined || only.guard === null) return null;
  const { spec } = only.guard;
  if (!(await keepsDataOn(name, { pod, spec }, reader.reads, left))) return null;
  const pods = [pod.name];
  if (others.length > 0 || isSuspended(only)) {
    const clusters = [unreadCluster(only), ...others.map(unreadCluster)] as const;
    return { clusters, pods, lost: false };
  }
  const { cluster, reading } = await reader.resolve(only.object, left);
  const read = reading === null ? cluster : reader.cluster(reading, targetOf(request, pod.name));
  return { clusters: [withPod(read, pod, only.guard)], pods, lost: false };
}

/** Its member is told by its name alone, and is silent. */
function withPod(cluster: GuardedCluster, pod: LivePod, { spec }: EtcdGuard): GuardedCluster {
  if (cluster.pods.some(({ name }) => name === pod.name)) return cluster;
  const facts: PodFacts = { ...podFacts(pod, spec), address: null };
  return { ...cluster, pods: [...cluster.pods, facts] };
}
