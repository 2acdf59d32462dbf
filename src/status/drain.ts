import type { GuardSource } from '../webhook/admission/guard-source.ts';
import type { PodSnapshot } from '../pods/pod.ts';
import type { Reservation } from '../decision/situation.ts';

/** A static pod, or one of a DaemonSet: a drain leaves it on its node. */
export function outlastsDrain({ mirror, owner }: PodSnapshot): boolean {
  return mirror || owner?.kind === 'DaemonSet';
}

/** Gives the same guards, as if these pods had been allowed to go a moment ago. */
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
 * Puts nodes into rounds: those of one round can be drained at the same time, the next one once the members of the
 * round before are healthy again. Nodes of leaders come last, so that leadership moves to where it can stay.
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
