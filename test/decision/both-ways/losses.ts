// What the deletion of a pod really costs.

import {
  areMajority,
  copyState,
  deletePod,
  findLeader,
  isReserved,
  settle,
  type Pod,
  type TrueState,
} from './true-state.ts';

export type Loss = 'the last copy' | 'the quorum' | 'the return of the quorum';

/**
 * Returns what the deletion costs the pod's own etcd cluster, which may be a stray one: only its users know which
 * cluster has the data that they need. The deletions of the reserved pods may or may not happen too.
 */
export function findLoss(state: TrueState, target: Pod): Loss | null {
  const reserved = state.pods.filter((pod) => pod !== target && isReserved(state, pod));
  return findLossAfter(state, [], target) ?? (reserved.length === 0 ? null : findLossAfter(state, reserved, target));
}

function findLossAfter(state: TrueState, deleted: readonly Pod[], target: Pod): Loss | null {
  const { clusterId } = target;
  const [before, after] = [withoutPods(state, deleted), withoutPods(state, [...deleted, target])];
  if (getHighestIndex(after, clusterId) < getHighestIndex(before, clusterId)) return 'the last copy';
  if (canRegainQuorum(before, clusterId) && !canRegainQuorum(after, clusterId)) return 'the return of the quorum';
  for (const one of [before, after]) settle(one);
  return findLeader(before, clusterId) && !findLeader(after, clusterId) ? 'the quorum' : null;
}

function withoutPods(state: TrueState, deleted: readonly Pod[]): TrueState {
  const copy = copyState(state);
  for (const pod of copy.pods) if (deleted.some(({ name }) => name === pod.name)) deletePod(copy, pod, 'missing');
  return copy;
}

function listCopies({ pods }: TrueState, clusterId: string): readonly Pod[] {
  return pods.filter((pod) => pod.clusterId === clusterId && pod.index > 0);
}

function getHighestIndex(state: TrueState, clusterId: string): number {
  return Math.max(0, ...listCopies(state, clusterId).map(({ index }) => index));
}

/** True if a majority of the voters still has data, so that restarting and reconnecting them is enough. */
function canRegainQuorum(state: TrueState, clusterId: string): boolean {
  const copies = listCopies(state, clusterId);
  const [newest] = copies.toSorted((a, b) => b.index - a.index);
  return newest !== undefined && areMajority(newest, copies);
}
