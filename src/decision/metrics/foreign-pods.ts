// Metrics have no cluster id. This file finds the pods that may belong to another cluster than a member's list
// (docs/dev/decision.md#another-cluster-by-metrics).

import { getQuorumSize } from '../cluster-view.ts';
import type { MemberId } from '../member-id.ts';
import type { PodMetrics } from './member-metrics.ts';
import { knows, type MetricsRound } from './members.ts';

/** Returns the pods that may belong to another cluster than the member, whose member list is `list`. */
export function listForeignPods(member: PodMetrics, list: readonly MemberId[], round: MetricsRound): readonly string[] {
  // A removed member that still runs knows this one. A pod of another cluster that has got its id does not.
  const isRemoved = (other: PodMetrics) => isKnown(other.id, member, list) && knows(other, member);
  const strangers = round.all.filter((other) => !list.includes(other.id) && !isRemoved(other)).map(({ pod }) => pod);
  // Any silent pod may run a peer of such a stranger, or its leader.
  return strangers.length > 0 ? [...strangers, ...round.silentPods] : listDisplacedPods(member, list, round);
}

/**
 * Returns the pods of the recorded members, if this member's cluster has taken their place: it has neither listed nor
 * removed them. The status must not forget those members.
 */
export function listDisplacedPods(
  member: PodMetrics,
  list: readonly MemberId[],
  { all, silentPods, lastPods }: MetricsRound,
): readonly string[] {
  // A member forgets the removed peers when it restarts.
  if (list.filter((id) => lastPods.has(id)).length >= getQuorumSize(lastPods.size)) return [];
  const unknown = [...lastPods].filter(([id]) => !isKnown(id, member, list));
  const answering = all.filter(({ id }) => unknown.some(([recorded]) => recorded === id)).map(({ pod }) => pod);
  const silent = silentPods.filter((name) => unknown.some(([, pod]) => pod === name));
  // After a restore or a reinstallation, a silent pod runs one of the new members that don't answer.
  const newSilentMembers = list.filter((id) => !lastPods.has(id) && !all.some((other) => other.id === id));
  return answering.length > 0 || silent.length > newSilentMembers.length ? [...answering, ...silent] : [];
}

/** True if the id is on the member's list, or was until `member remove`, which leaves it among the member's peers. */
function isKnown(id: MemberId, { connectedPeers, disconnectedPeers }: PodMetrics, list: readonly MemberId[]): boolean {
  return list.includes(id) || connectedPeers.includes(id) || disconnectedPeers.includes(id);
}
