import { parsePodSnapshot, type PodSnapshot } from '../../pods/pod.ts';
import { findMember } from '../../kubernetes/members/member.ts';
import { isJobPod } from '../../kubernetes/members/pod-facts.ts';
import { type KubernetesApi, type KubernetesObject, onApiError, type Stored } from '../../kubernetes/api/api.ts';
import type { Pod } from '../../objects/pod.ts';
import { guardsIn, parseGuardStatus } from '../../kubernetes/guards/guard-resource.ts';
import { compareNames } from '../../text/compare-names.ts';
import { findSelectingGuards } from '../../kubernetes/guards/selecting-guards.ts';
import { podsIn, NODES } from '../../kubernetes/api/resources.ts';
import { CommandError } from '../command.ts';
import { READ_TIMEOUT_MS } from '../guards/guards.ts';

/** The label that k3s and RKE2 put on nodes that run a member. */
const ETCD_ROLE_LABEL = 'node-role.kubernetes.io/etcd';

/** A pod that runs an etcd member or is a stand-in for one. */
export interface EtcdPod {
  readonly pod: PodSnapshot;
  /** The name of the EtcdGuard that selects the pod, or null. */
  readonly guard: string | null;
  /** True if the pod is a stand-in for a member that runs directly on the node. */
  readonly standIn: boolean;
  /** True if the EtcdGuard's status names this pod as leader. The status may be stale. */
  readonly isRecordedLeader: boolean;
}

/** The etcd members on a node. */
export interface NodeContents {
  /** The node's etcd pods, sorted by name. Unguarded static pods are left out if the node has a stand-in. */
  readonly pods: readonly EtcdPod[];
  /** True if a control-plane member runs outside any pod and has no stand-in. */
  readonly hasMemberWithoutPod: boolean;
}

/**
 * Reads the guards once and returns a function that reads a node's etcd pods. A null namespace
 * means all namespaces. The returned function rejects with an ApiError, or with a CommandError if the node does not
 * exist.
 */
export async function createNodeReader(
  api: Pick<KubernetesApi, 'get' | 'list'>,
  namespace: string | null,
): Promise<(node: string) => Promise<NodeContents>> {
  const guards = await api.list(guardsIn(namespace), {}, READ_TIMEOUT_MS);
  return async (name) => {
    const labels = await readNodeLabels(name, api);
    const onNode = { fieldSelector: `spec.nodeName=${name}` };
    const podObjects = await api.list(podsIn(namespace), onNode, READ_TIMEOUT_MS);
    const etcdPods = podObjects.flatMap((object) => toEtcdPod(object, guards));
    const hasStandIn = etcdPods.some(({ standIn }) => standIn);
    const pods = etcdPods
      .filter(({ pod, guard }) => !hasStandIn || guard !== null || !pod.mirror)
      .toSorted((a, b) => compareNames(formatNamespacedName(a), formatNamespacedName(b)));
    const runsMember = Object.hasOwn(labels, ETCD_ROLE_LABEL);
    const isMemberVisible = hasStandIn || pods.some(({ pod }) => pod.mirror);
    return { pods, hasMemberWithoutPod: namespace === null && runsMember && !isMemberVisible };
  };
}

/** Returns the pod with its guard, or an empty list if the pod is unrelated to etcd. */
function toEtcdPod(object: Stored<Pod>, guards: readonly KubernetesObject[]): readonly EtcdPod[] {
  const pod = parsePodSnapshot(object);
  if (pod === null || isJobPod(pod)) return [];
  const namespaceGuards = guards.filter(({ metadata }) => metadata.namespace === pod.namespace);
  const [first] = findSelectingGuards(namespaceGuards, pod);
  if (first === undefined) {
    const runsEtcd = findMember(object, new Map()) !== null;
    return runsEtcd ? [{ pod, guard: null, standIn: false, isRecordedLeader: false }] : [];
  }
  const standIn = first.guard?.spec.members.runOn === 'Nodes';
  const isRecordedLeader = parseGuardStatus(first.object).leader === pod.name;
  return [{ pod, guard: first.object.metadata.name, standIn, isRecordedLeader }];
}

/** Formats the pod's namespace and name, as in `default/etcd-0`. */
export function formatNamespacedName({ pod }: EtcdPod): string {
  return `${pod.namespace}/${pod.name}`;
}

/**
 * Reads a node's labels. If reading nodes is forbidden, assumes that the node exists and returns no
 * labels.
 */
async function readNodeLabels(name: string, api: Pick<KubernetesApi, 'get'>): Promise<object> {
  // `node` is null if the node does not exist, and undefined if reading it is forbidden.
  const node = await api.get(NODES, name, READ_TIMEOUT_MS).catch(onApiError(undefined, 'forbidden'));
  // Exit code 4 means that the named object does not exist.
  if (node === null) throw new CommandError([`there is no node ${name}`], 4);
  return node?.metadata.labels ?? {};
}
