/*
 * The weaknesses that follow from where an etcd's pods run and keep their data. They last until somebody changes the
 * installation, and make the next drain or lost node fatal. No decision depends on them.
 */
import { ExpiringCache } from '../concurrency/expiring-cache.ts';
import { MIN_FAULT_TOLERANT_SIZE, getQuorumSize } from '../decision/cluster-view.ts';
import { protectsData } from '../decision/rule-context.ts';
import type { Guard } from '../decision/situation.ts';
import { formatNames } from '../decision/messages/format.ts';
import {
  API_TIMEOUT_MS,
  ApiError,
  isTransient,
  orApiError,
  type ApiReader,
  type Stored,
} from '../kubernetes/api/api.ts';
import { NODES } from '../kubernetes/api/resources.ts';
import {
  findFlagMissingClaim,
  getDataRetention,
  isDataCertainlyEphemeral,
} from '../kubernetes/members/data-retention.ts';
import { isNodeReady, type LivePod } from '../kubernetes/members/live-pod.ts';
import type { Node } from '../objects/kinds.ts';
import { hasController, type PodSnapshot } from '../pods/pod.ts';

/** A pod, and the client port of its member. */
export interface MemberPod {
  readonly pod: PodSnapshot & Pick<LivePod, 'object'>;
  readonly port: number;
}

/** Where the members of an etcd run. */
export interface Placement {
  readonly pods: readonly MemberPod[];
  /** The result of `NodeCache.read` for these pods. */
  readonly nodes: readonly NodeSummary[];
  /** The result of `keepsNeededData` for their EtcdGuard. */
  readonly isDataKept: boolean;
}

interface NodeSummary {
  readonly name: string;
  /** True if the node is Ready and not cordoned. */
  readonly isSchedulable: boolean;
  /** The keys of the taints that keep pods away. */
  readonly taints: readonly string[];
}

/** True if the EtcdGuard denies the deletion of a pod that the quorum needs, and whose data would be lost. */
export function keepsNeededData(guard: Pick<Guard, 'policy' | 'podsFrom'>): boolean {
  return guard.policy.quorum === 'Enforce' || protectsData(guard);
}

/** Returns the sentence about members whose data goes with their pods, or null if none is known. */
export function describeEphemeralData({ pods, isDataKept }: Omit<Placement, 'nodes'>, voters: number): string | null {
  const ephemeral = pods.filter(({ pod, port }) => isDataCertainlyEphemeral(pod, port));
  const names = ephemeral.map(({ pod }) => pod.name);
  if (names.length === 0) return voters === 1 && pods[0] ? describeDataLeftBehind(pods[0]) : null;
  const consequence = describeDrain({ pods, isDataKept }, voters);
  return `the data of ${formatNames(names)} is on no volume that outlives its pod, so ${consequence}: ${adviseOnEphemeralData(ephemeral)}`;
}

function describeDrain({ pods, isDataKept }: Omit<Placement, 'nodes'>, voters: number): string {
  if (voters >= MIN_FAULT_TOLERANT_SIZE) return 'each drain or deletion empties a member';
  if (!isDataKept)
    return voters === 1 ? "a drain of its node deletes all of etcd's data" : 'a drain stops etcd permanently';
  return pods.some(({ pod }) => pod.owner?.kind === 'ReplicaSet')
    ? 'drains will wait while etcd-guard enforces, and a rolling update starts an empty etcd'
    : 'drains and rollouts will wait while etcd-guard enforces';
}

function adviseOnEphemeralData(pods: readonly MemberPod[]): string {
  const [flag] = pods.flatMap(({ pod, port }) => findFlagMissingClaim(pod, port) ?? []);
  return flag === undefined
    ? 'save a snapshot, then move the data to a PersistentVolumeClaim'
    : `${flag} misses the mounted PVC. Save a snapshot before you correct it, because each member then starts empty`;
}

function describeDataLeftBehind({ pod, port }: MemberPod): string | null {
  const { nodeSelector = {}, affinity } = pod.object?.spec ?? {};
  const isSelected = Object.keys(nodeSelector).some((key) => !/kubernetes\.io\/(os|arch)$/.test(key));
  const ties = [pod.mirror, isSelected, affinity?.nodeAffinity?.requiredDuringSchedulingIgnoredDuringExecution];
  if (ties.some(Boolean) || !hasController(pod) || !('onHostPath' in getDataRetention(pod, port))) return null;
  return `the data of ${pod.name} is on a hostPath, and stays behind if a drain moves the pod, so that etcd starts empty: tie the pod to its node with a nodeSelector, or move the data to a PersistentVolumeClaim`;
}

/**
 * Returns the sentence about a node without which etcd has no quorum. Returns null if there is none, or if no other
 * node could run a member.
 */
export function describeCrowdedNode({ pods, nodes }: Placement, voters: number): string | null {
  if (voters < MIN_FAULT_TOLERANT_SIZE) return null;
  const podsByNode = Map.groupBy(pods, ({ pod }) => pod.nodeName);
  for (const [node, { length }] of podsByNode) {
    const isNeeded = voters - length < getQuorumSize(voters);
    if (node !== null && isNeeded && hasAlternative(node, nodes))
      return `etcd loses its quorum with node ${node}, which runs ${length} of its ${voters} voters: spread the pods over more nodes`;
  }
  return null;
}

/** True if another node could run the pods of this one. They are taken to tolerate the taints of their own node. */
function hasAlternative(nodeName: string, nodes: readonly NodeSummary[]): boolean {
  const tolerated = nodes.find(({ name }) => name === nodeName)?.taints ?? [];
  return nodes.some(
    ({ name, isSchedulable, taints }) =>
      name !== nodeName && isSchedulable && taints.every((key) => tolerated.includes(key)),
  );
}

const NODES_MAX_AGE_MS = 60_000;
/** One other node is enough, and a large cluster's whole list has tens of megabytes. */
const MAX_NODES = 100;

/** Lists Nodes at most once a minute, however many etcds ask. */
export class NodeCache {
  readonly #api: ApiReader;
  readonly #cache = new ExpiringCache<Promise<readonly NodeSummary[]>>(NODES_MAX_AGE_MS);
  #lastNodes: readonly NodeSummary[] = [];

  constructor(api: ApiReader) {
    this.#api = api;
  }

  /** Returns the nodes, or none if they may not be listed. Reads nothing unless some of the pods share a node. */
  async read(pods: readonly PodSnapshot[]): Promise<readonly NodeSummary[]> {
    const nodeNames = pods.flatMap(({ nodeName }) => nodeName ?? []);
    if (new Set(nodeNames).size === nodeNames.length) return [];
    return this.#cache.get('nodes', () => this.#list());
  }

  async #list(): Promise<readonly NodeSummary[]> {
    const nodes = await orApiError(this.#api.list(NODES, { limit: MAX_NODES }, API_TIMEOUT_MS));
    if (!(nodes instanceof ApiError)) this.#lastNodes = nodes.map(summarizeNode);
    // After a transient failure the last list stays, so that the condition does not flap.
    else if (!isTransient(nodes)) this.#lastNodes = [];
    return this.#lastNodes;
  }
}

function summarizeNode(node: Stored<Node>): NodeSummary {
  const { unschedulable = false, taints = [] } = node.spec ?? {};
  return {
    name: node.metadata.name,
    isSchedulable: !unschedulable && isNodeReady(node),
    taints: taints.flatMap(({ key, effect }) => (effect === 'PreferNoSchedule' ? [] : [key])),
  };
}
