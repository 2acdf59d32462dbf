import { decodePod, type PodSnapshot } from '../../pods/pod.ts';
import { memberIn } from '../../cluster/members/member.ts';
import { isOfJob } from '../../cluster/members/pod-facts.ts';
import { type KubernetesApi, type KubernetesObject, onApiError } from '../../cluster/api/api.ts';
import { guardsIn, shownIn } from '../../cluster/guards/guard-resource.ts';
import { byName } from '../../text/by-name.ts';
import { selectingOf } from '../../cluster/guards/selecting-guards.ts';
import { podsIn, NODES } from '../../cluster/api/resources.ts';
import { CommandError } from '../command.ts';
import { READ_MS } from '../guards/guards.ts';

/** What k3s and RKE2 call nodes that run a member. */
const ETCD_ROLE = 'node-role.kubernetes.io/etcd';

/** A pod that runs an etcd member, or stands for one. */
export interface EtcdPod {
  readonly pod: PodSnapshot;
  /** The EtcdGuard that selects it; null: none does. */
  readonly guard: string | null;
  /** It stands for a member that runs on this node outside of it. */
  readonly standIn: boolean;
  /** By the status of that guard; etcd itself may know better. */
  readonly recordedLeader: boolean;
}

/** What of etcd is on a node. */
export interface NodeContents {
  /** By their names; without static pods that another one of them stands for. */
  readonly pods: readonly EtcdPod[];
  /** A member of the control plane runs in no pod, and none stands for it. */
  readonly hasHiddenMember: boolean;
}

/**
 * Reads the guards once, then tells what is on a node; `namespace` null: all. Rejects with an ApiError, or with a
 * CommandError if there is no such node.
 */
export async function findingEtcd(
  api: Pick<KubernetesApi, 'get' | 'list'>,
  namespace: string | null,
): Promise<(node: string) => Promise<NodeContents>> {
  const guards = await api.list(guardsIn(namespace), {}, READ_MS);
  return async (name) => {
    const labels = await labelsOfNode(name, api);
    const there = { fieldSelector: `spec.nodeName=${name}` };
    const objectsThere = await api.list(podsIn(namespace), there, READ_MS);
    const found = objectsThere.flatMap((object) => etcdPodOf(object, guards));
    const hasStandIn = found.some(({ standIn }) => standIn);
    const pods = found
      .filter(({ pod, guard }) => !hasStandIn || guard !== null || !pod.mirror)
      .toSorted((a, b) => byName(titleOf(a), titleOf(b)));
    const runsMember = Object.hasOwn(labels, ETCD_ROLE);
    const isShown = hasStandIn || pods.some(({ pod }) => pod.mirror);
    return { pods, hasHiddenMember: namespace === null && runsMember && !isShown };
  };
}

/** Finds a pod's guard; nothing for a pod that has nothing to do with etcd. */
function etcdPodOf(
  object: KubernetesObject,
  guards: readonly KubernetesObject[],
): readonly EtcdPod[] {
  const pod = decodePod(object);
  if (pod === null || isOfJob(pod)) return [];
  const near = guards.filter(({ metadata }) => metadata.namespace === pod.namespace);
  const [first] = selectingOf(near, pod);
  if (first === undefined) {
    const runsEtcd = memberIn(object, new Map()) !== null;
    return runsEtcd ? [{ pod, guard: null, standIn: false, recordedLeader: false }] : [];
  }
  const standIn = first.guard?.spec.members.runOn === 'Nodes';
  const recordedLeader = shownIn(first.object).leader === pod.name;
  return [{ pod, guard: first.object.metadata.name, standIn, recordedLeader }];
}

/** `default/etcd-0` */
export function titleOf({ pod }: EtcdPod): string {
  return `${pod.namespace}/${pod.name}`;
}

/** Reads the labels of a node; none where nodes can't be read: who names it is believed. */
async function labelsOfNode(name: string, api: Pick<KubernetesApi, 'get'>): Promise<object> {
  const node = await api.get(NODES, name, READ_MS).catch(onApiError(undefined, 'forbidden'));
  if (node === null) throw new CommandError([`there is no node ${name}`], 4);
  return node?.metadata.labels ?? {};
}
