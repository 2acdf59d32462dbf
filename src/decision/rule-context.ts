import { isGarbageCollection } from './callers.ts';
import {
  isLeader,
  hasQuorum,
  countVotersToKeep,
  type ClusterView,
  type ViewForRules,
  type MemberView,
} from './cluster-view.ts';
import { isInForce, usesMetrics } from './etcd-access.ts';
import { findNewerData, CORRUPT_ALARM_WITHOUT_MEMBER, type LastCopyRisk } from './last-copy.ts';
import type { MemberId } from './member-id.ts';
import type {
  Answer,
  AnswerForRules,
  DataRetention,
  Guard,
  GuardForRules,
  Reservation,
  ReservationForRules,
  Situation,
  SituationForRules,
} from './situation.ts';

/**
 * The input of a rule: a situation and the values derived from it. If it is unclear which member the target (the pod
 * under review) runs, there is one context for each candidate.
 */
export interface RuleContext {
  readonly situation: SituationForRules;
  /** The EtcdGuard that selects the pod, or null if there is not exactly one. */
  readonly guard: GuardForRules | null;
  /** The state of the etcd cluster, or null if etcd has not been queried. */
  readonly view: ViewForRules | null;
  /** The target's answer to etcd's Status request, or null if etcd has not been queried. */
  readonly answer: AnswerForRules | null;
  /** The member that the target is assumed to run, or null if it runs none or that is unknown. */
  readonly member: MemberView | null;
  readonly memberId: MemberId | null;
  /** The ids of all members that the target could be running. A null entry means that it may run no member. */
  readonly candidateIds: readonly (MemberId | null)[];
  /** The healthy voters other than the target. */
  readonly remainingHealthyVoters: readonly MemberView[];
  /** The voters other than the target that are unhealthy only because they lag. */
  readonly laggingVoters: readonly MemberView[];
  /** The target's reservation, if its deletion was allowed earlier. */
  readonly targetReservation: ReservationForRules | null;
}

/** The input of a message: a rule's context, and the facts that rules can't read. */
export interface MessageContext extends RuleContext {
  readonly situation: Situation;
  readonly guard: Guard | null;
  readonly view: ClusterView | null;
  readonly answer: Answer | null;
  readonly targetReservation: Reservation | null;
}

/** How long a repeated request can reuse the reservation that the first request made. */
const RESERVATION_REUSE_MS = 60_000;

/** True if the target's reservation is too old to reuse. */
export function hasStaleReservation({ targetReservation }: RuleContext): boolean {
  return targetReservation !== null && targetReservation.ageMs > RESERVATION_REUSE_MS;
}

/**
 * True if the target's reservation is stale and can't be renewed. It can once another pod has become Ready, which is
 * what a PDB waits for. If it always could, a held drain would keep a pod that never gets Ready from being replaced.
 */
export function mustAwaitExpiry(context: RuleContext): boolean {
  const { nowMs, pods, target } = context.situation;
  const reservedAtMs = nowMs - (context.targetReservation?.ageMs ?? 0);
  const readyTimes = pods.flatMap(({ name, readySinceMs }) => (name === target.name ? [] : (readySinceMs ?? [])));
  return hasStaleReservation(context) && !readyTimes.some((atMs) => atMs > reservedAtMs && atMs <= nowMs);
}

/** True if the target answers with the id of another cluster, or by metrics may belong to another cluster. */
export function isOfAnotherCluster({ view, answer, memberId, situation }: RuleContext): boolean {
  if (memberId === null && view?.foreignPods?.includes(situation.target.name)) return true;
  return answer?.kind === 'status' && view?.clusterId !== null && answer.clusterId !== view?.clusterId;
}

/** True if etcd-guard asks etcd by its metrics, and so can't move leadership. */
export function isAskedByMetrics({ guard }: Pick<RuleContext, 'guard'>): boolean {
  return guard !== null && usesMetrics(guard);
}

/** True if a quorum of voters names the target as leader. */
export function isConfirmedLeader({ view, memberId }: RuleContext): boolean {
  return isLeader(view, memberId);
}

/**
 * True if the EtcdGuard has never recorded a quorum, and the current answers show no quorum either. Another review
 * may have seen a quorum since the EtcdGuard was read. Only the compare-and-swap that writes the reservation can rule
 * that out. A transient `obstacle`, such as a timeout or an unavailable ledger, may prevent that write, so the result
 * is then false.
 */
export function hasNeverSeenQuorum({ guard, view, situation: { obstacle } }: RuleContext): boolean {
  if (guard === null || isInForce(guard) || (view !== null && hasQuorum(view))) return false;
  return obstacle === null || obstacle.kind === 'Misconfigured';
}

/** Returns how many healthy voters must remain without the target. */
export function countRequiredVoters({ member, view }: RuleContext): number {
  return view === null ? 0 : countVotersToKeep(view, member);
}

/** True if fewer healthy voters than required would remain. */
export function hasTooFewVoters(context: RuleContext): boolean {
  return context.remainingHealthyVoters.length < countRequiredVoters(context);
}

/**
 * True if the remaining healthy voters are enough for etcd's actual quorum, but too few for a quorum of
 * `ClusterView.expectedVoters`.
 */
export function isBelowExpectedQuorum(context: RuleContext): boolean {
  return hasTooFewVoters(context) && context.remainingHealthyVoters.length >= (context.view?.quorum ?? 0);
}

/**
 * True if the target's member may vote, although its pod's status says that it is down. The kubelet reports neither a
 * start nor an IP while a postStart hook runs, so only the leader that another member names can show that vote.
 */
export function mayVoteWithoutAddress({ situation: { target, pods, answers } }: RuleContext): boolean {
  if (target.downCause !== 'ContainersEnded' || target.finished) return false;
  if (pods.some(({ name, address }) => name === target.name && address !== null)) return false;
  return [...(answers?.values() ?? [])].some((answer) => answer.kind === 'status' && answer.leader !== null);
}

/** True if the target's data is on a persistent volume, but the volume's claim will or might be deleted too. */
export function losesVolume({ situation: { target } }: Pick<RuleContext, 'situation'>): boolean {
  return target.data.kind !== 'retained' && target.data.viaClaimDeletion === true;
}

/**
 * True if the target is unreachable on a lost node, and its next pod would find its data on any other node. If the
 * directory is unknown, the mounts decide. That gives up only data in the container, which any restart loses too.
 */
export function takesDataFromLostNode({ target, answers }: SituationForRules): boolean {
  const { name, onLostNode, data, writesOnlyToClaims } = target;
  const isSilent = (answers?.get(name)?.kind ?? 'silent') === 'silent';
  return onLostNode === true && isSilent && followsPod(data, writesOnlyToClaims === true);
}

function followsPod(data: DataRetention, writesOnlyToClaims: boolean): boolean {
  if (data.kind === 'retained') return data.onHostPath !== true;
  return data.kind === 'unknown' && data.viaClaimDeletion !== true && writesOnlyToClaims;
}

/** True if deletion protection is on. An EtcdGuard from a file has none. */
export function protectsData({ policy, podsFrom }: Pick<GuardForRules, 'policy' | 'podsFrom'>): boolean {
  return policy.deletionProtection !== false && podsFrom !== 'addresses';
}

/**
 * True if the target's data is known to be lost with it, and deletion protection covers the request. The garbage
 * collector is exempt: the pod's owner is already deleted, and an uninstall would hang.
 */
export function protectsDataInPod({ guard, situation }: Pick<RuleContext, 'guard' | 'situation'>): boolean {
  if (guard === null || !protectsData(guard)) return false;
  return situation.target.data.kind === 'lost' && !isGarbageCollection(situation.request);
}

/**
 * True if the policy accepts a temporary loss of quorum. That never applies if the target's volume would be lost, or
 * data in the pod that is protected, because the loss might then be permanent.
 */
export function acceptsDowntime(context: Pick<RuleContext, 'guard' | 'situation'>): boolean {
  return context.guard?.policy.quorum === 'Warn' && !losesVolume(context) && !protectsDataInPod(context);
}

/** True if the target is the confirmed leader and the only voter. */
export function isOnlyVoter(context: RuleContext): boolean {
  return isConfirmedLeader(context) && context.view?.voters === 1;
}

/**
 * Returns why the target's data may be the last good copy. Returns null if there is no such risk, the data outlives
 * the pod, or the members have not agreed on a member list.
 */
export function findLastCopyRisk({ situation, view, member }: RuleContext): LastCopyRisk | null {
  const { target, pods, answers, proof } = situation;
  if (keepsData(situation) || view?.memberListState !== 'agreed' || answers === null) return null;
  const dataRecord = pods.find(({ name }) => name === target.name)?.dataRecord;
  const newerData = findNewerData({ pods: [target.name], dataRecord }, view, answers, proof);
  if (newerData !== null) return newerData;
  return view.hasCorruptAlarmWithoutMember === true && member?.learner === false ? CORRUPT_ALARM_WITHOUT_MEMBER : null;
}

function keepsData(situation: SituationForRules): boolean {
  return situation.target.data.kind === 'retained' || takesDataFromLostNode(situation);
}
