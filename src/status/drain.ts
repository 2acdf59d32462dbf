import { usesMetrics } from '../decision/etcd-access.ts';
import type { GuardSource } from '../webhook/admission/guard-source.ts';
import type { PodSnapshot } from '../pods/pod.ts';
import { isLeader } from '../decision/cluster-view.ts';
import type { Reservation } from '../decision/situation.ts';
import { reviewLocally, type DryRunOptions, type DryRunResult } from './dry-run.ts';

/** True for static and DaemonSet pods, which a drain leaves on the node. */
export function isSkippedByDrain({ mirror, owner }: PodSnapshot): boolean {
  return mirror || owner?.kind === 'DaemonSet';
}

/** An etcd pod with the result of its dry-run eviction. */
export interface ReviewedPod {
  readonly pod: PodSnapshot;
  /** The name of the EtcdGuard that selects the pod, or null. */
  readonly guard: string | null;
  /** True if the EtcdGuard's status names this pod as leader. The status may be stale. */
  readonly isRecordedLeader?: boolean;
  readonly dryRun: DryRunResult;
}

/**
 * Takes the pods of one node, each reviewed alone, and returns them in the order of their eviction, with a leader last.
 * If one member may be evicted, the next member of the same cluster is reviewed as if the first had already gone.
 */
export async function simulateDrain<Pod extends ReviewedPod>(
  pods: readonly Pod[],
  options: DryRunOptions,
): Promise<readonly Pod[]> {
  const reviewed: Pod[] = [];
  for (const pod of pods.toSorted((a, b) => Number(runsLeader(a)) - Number(runsLeader(b)))) {
    reviewed.push({ ...pod, dryRun: await reviewAfterEvictions(reviewed, pod, options) });
  }
  return reviewed;
}

/**
 * Returns the verdict for a pod, assuming that its peers were evicted first. Its peers are the pods in `others` that
 * belong to the same cluster and may be evicted. The API server cannot simulate those evictions. So if the pod has such
 * peers, an allow that came through the API server becomes a denial.
 */
export async function reviewAfterEvictions(
  others: readonly ReviewedPod[],
  etcdPod: ReviewedPod,
  options: DryRunOptions,
): Promise<DryRunResult> {
  const { pod, dryRun } = etcdPod;
  const evictedPeers = others
    .filter((other) => isSameCluster(other, etcdPod) && isVerifiedAllow(other.dryRun))
    .map((other) => other.pod);
  const [first] = evictedPeers;
  if (first === undefined || !isVerifiedAllow(dryRun) || dryRun.reason === 'NotGuarded') return dryRun;
  if (dryRun.via === 'webhook') {
    const message = `${pod.name} can be evicted now, but possibly not after ${first.name} has been evicted. That can't be checked from here.`;
    return { ...dryRun, decision: 'deny', reason: 'QuorumAtRisk', message };
  }
  return reviewLocally(pod, 'eviction', { ...options, source: withAssumedDeletions(options.source, evictedPeers) });
}

export function isVerifiedAllow({ decision, reason }: DryRunResult): boolean {
  return decision === 'allow' && reason !== 'Unverifiable';
}

function isSameCluster(etcdPod: ReviewedPod, other: ReviewedPod): boolean {
  return etcdPod.guard !== null && etcdPod.guard === other.guard && etcdPod.pod.namespace === other.pod.namespace;
}

/**
 * True if the pod runs the leader. A dry run shows this by planning a hand-off, or by a `LeaderProtected` denial. If
 * this process did not query the members (`view` is null), the EtcdGuard's status is consulted instead of the denial.
 */
export function runsLeader({ pod, dryRun, isRecordedLeader = false }: ReviewedPod): boolean {
  const { view, guard } = dryRun;
  if (view === null) return isRecordedLeader || dryRun.successor !== undefined;
  // By metrics, no hand-off is planned.
  if (guard && usesMetrics(guard)) return view.candidateMemberIds(pod.name).some((id) => isLeader(view, id));
  return dryRun.successor !== undefined || dryRun.reason === 'LeaderProtected';
}

/**
 * Wraps the source from which a review reads its data. The wrapper adds a reservation for each of `deletedPods`, as if
 * its deletion had just been allowed. The pod under review gets no added reservation.
 */
function withAssumedDeletions(
  source: GuardSource,
  deletedPods: readonly Pick<PodSnapshot, 'namespace' | 'name'>[],
): GuardSource {
  return {
    async read(...args) {
      const result = await source.read(...args);
      const { namespace, name } = result.target;
      const otherPods = deletedPods.filter((pod) => pod.namespace === namespace && pod.name !== name);
      const assumedReservations = otherPods.map((pod): Reservation => ({
        pod: pod.name,
        isForTarget: false,
        ageMs: 0,
        // `Spared` is the usual reason for allowing a deletion: the quorum can spare the member.
        reason: 'Spared',
        handOffTo: null,
        hypothetical: true,
      }));
      const clusters = result.clusters.map((cluster) => ({
        ...cluster,
        reservations: [...cluster.reservations, ...assumedReservations],
      }));
      return { ...result, clusters };
    },
  };
}

/**
 * Groups nodes into batches. The nodes of a batch can be drained together; the next batch can start
 * once the members on the previous batch's nodes are healthy again. Nodes that host a leader come last, so
 * that leadership moves to a node that is already drained.
 */
export async function planDrainBatches<Node extends { readonly hostsLeader: boolean }>(
  nodes: readonly Node[],
  canDrainTogether: (node: Node, otherNodes: readonly Node[]) => Promise<boolean>,
): Promise<readonly (readonly Node[])[]> {
  const batches: Node[][] = [];
  for (const node of nodes.toSorted((a, b) => Number(a.hostsLeader) - Number(b.hostsLeader))) {
    const candidateBatches = node.hostsLeader ? batches.slice(-1) : batches;
    let chosenBatch: Node[] | undefined;
    for (const batch of candidateBatches) {
      if (!(await canDrainTogether(node, batch))) continue;
      chosenBatch = batch;
      break;
    }
    if (chosenBatch === undefined) batches.push([node]);
    else chosenBatch.push(node);
  }
  return batches;
}
