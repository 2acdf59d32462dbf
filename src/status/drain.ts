import type { GuardSource } from '../webhook/admission/guard-source.ts';
import type { PodSnapshot } from '../pods/pod.ts';
import type { Reservation } from '../decision/situation.ts';

/** True for static and DaemonSet pods, which a drain leaves on the node. */
export function isSkippedByDrain({ mirror, owner }: PodSnapshot): boolean {
  return mirror || owner?.kind === 'DaemonSet';
}

/**
 * Wraps the source from which a review reads its data. The wrapper adds a reservation for each of `deletedPods`, as if
 * its deletion had just been allowed. The pod under review gets no added reservation.
 */
export function withAssumedDeletions(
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
