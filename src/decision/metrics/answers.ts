// Turns the members' metrics into the answers that the rules read (docs/dev/decision.md#asking-by-metrics).

import type { MemberId } from '../member-id.ts';
import { NO_CLUSTER_ID, type StatusAnswer } from '../situation.ts';
import { listDisplacedPods, listForeignPods } from './foreign-pods.ts';
import type { PodMetrics } from './member-metrics.ts';
import { estimateList, findExactList, getNamedLeader, listSilentPeers, type MetricsRound } from './members.ts';

/** Returns what a Status call after a read would show of the member. */
export function toIdentity(member: PodMetrics, all: readonly PodMetrics[]) {
  const { id, raftIndex } = member;
  return { id, clusterId: NO_CLUSTER_ID, leader: getNamedLeader(member, all), raftIndex };
}

/** Returns what the member would answer to Status and MemberList. */
export function toStatusAnswer(member: PodMetrics, round: MetricsRound): StatusAnswer {
  const { all } = round;
  const exactList = findExactList(member, all);
  const ids = exactList ?? estimateList(member, round);
  const findMetrics = (id: MemberId) => all.find((other) => other.id === id);
  const getName = (id: MemberId) => findMetrics(id)?.pod ?? nameSilentMember(id, ids ?? [], round);
  const toListed = (id: MemberId) => {
    // A member that is silent or has no leader counts as a voter, because it may have been promoted.
    const { isLearner = false, hasLeader = false } = findMetrics(id) ?? {};
    return { id, name: getName(id), learner: isLearner && hasLeader, clientAddresses: [], hosts: [] };
  };
  // Only an exact list shows that a peer has been removed, and does not run outside the pods.
  const silentPeers = listSilentPeers(member, all).filter((id) => exactList?.includes(id) ?? true);
  return {
    kind: 'status',
    ...toIdentity(member, all),
    memberList: ids?.map(toListed) ?? null,
    term: null,
    appliedIndex: member.appliedIndex,
    corrupt: [],
    noSpace: [],
    foreignPods: ids === null ? [] : listForeignPods(member, ids, round),
    fromMetrics: {
      isListEstimated: exactList === null,
      displacedPods: ids === null ? [] : listDisplacedPods(member, ids, round),
      silentPeers: silentPeers.map((id) => ({ id, name: getName(id) })),
    },
  };
}

/**
 * Metrics have no names, so a member is named after its pod. That is the pod in which it last answered, or else the only
 * silent pod that is left for it. Returns an empty string if there is neither.
 */
function nameSilentMember(
  id: MemberId,
  list: readonly MemberId[],
  { all, silentPods, lastPods }: MetricsRound,
): string {
  const lastPod = lastPods.get(id);
  if (lastPod !== undefined) return lastPod;
  const silent = list.filter((listed) => !all.some((member) => member.id === listed));
  const unnamed = silent.filter((listed) => !lastPods.has(listed));
  const [pod = '', otherPod] = silentPods.filter((name) => !silent.some((listed) => lastPods.get(listed) === name));
  return unnamed.length === 1 && unnamed[0] === id && otherPod === undefined ? pod : '';
}
