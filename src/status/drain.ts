import type { GuardSource } from '../webhook/admission/guard-source.ts';
import type { PodSnapshot } from '../pods/pod.ts';
import type { Reservation } from '../decision/situation.ts';

/** True for static and DaemonSet pods, which a drain leaves on the node. */
export function outlastsDrain({ mirror, owner }: PodSnapshot): boolean {
  return mirror || owner?.kind === 'DaemonSet';
}

/** Wraps a guard source so that it behaves as if these pods' deletion had just been allowed. */
export function assumingGone(
  source: GuardSource,
  gone: readonly Pick<PodSnapshot, 'namespace' | 'name'>[],
): GuardSource {
  return {
    async read(...asked) {
      const found = await source.read(...asked);
      const { namespace, name } = found.target;
      const others = gone.filter((pod) => pod.namespace === namespace && pod.name !== name);
      const assumed = others.map((pod): Reservation => ({
        pod: pod.name,
        own: false,
        ageMs: 0,
        reason: 'Spared',
        handOffTo: null,
        supposed: true,
      }));
      const clusters = found.clusters.map((cluster) => ({
        ...cluster,
        reservations: [...cluster.reservations, ...assumed],
      }));
      return { ...found, clusters };
    },
  };
}

/**
 * Groups nodes into rounds. The nodes of a round can be drained together; the next round can start
 * once the members of the previous one are healthy again. Nodes that host a leader come last, so
 * that leadership moves to a node that is already drained.
 */
export async function drainRounds<Node extends { readonly leads: boolean }>(
  nodes: readonly Node[],
  fits: (node: Node, besides: readonly Node[]) => Promise<boolean>,
): Promise<readonly (readonly Node[])[]> {
  const rounds: Node[][] = [];
  for (const node of nodes.toSorted((a, b) => Number(a.leads) - Number(b.leads))) {
    const open = node.leads ? rounds.slice(-1) : rounds;
    let place: Node[] | undefined;
    for (const round of open) {
      if (!(await fits(node, round))) continue;
      place = round;
      break;
    }
    if (place === undefined) rounds.push([node]);
    else place.push(node);
  }
  return rounds;
}
