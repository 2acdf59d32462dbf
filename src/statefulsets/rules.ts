import { isExempt } from '../decision/callers.ts';
import {
  countVotersToKeep,
  findRemainingVoters,
  hasQuorum,
  type MemberView,
  type ViewForRules,
} from '../decision/cluster-view.ts';
import { isInForce } from '../decision/etcd-access.ts';
import type { LastCopyRisk } from '../decision/last-copy.ts';
import type { DeletionProtector } from '../decision/messages/deletion-protection.ts';
import { protectsData } from '../decision/rule-context.ts';
import type { ObservationForRules, ShrinkForRules } from './shrink.ts';

/** An outcome that does not depend on etcd's state. */
export type RequestOutcome =
  | { readonly kind: 'allow'; readonly reason: 'Suspended'; readonly by: 'suspend' | 'shutdown' }
  | { readonly kind: 'allow'; readonly reason: 'ExemptCaller' }
  | { readonly kind: 'deny'; readonly reason: 'AmbiguousGuard' };

/** An outcome that depends on etcd's state. */
export type ClusterOutcome =
  | { readonly kind: 'deny'; readonly reason: 'DeletionProtected'; readonly protector: DeletionProtector }
  | { readonly kind: 'allow'; readonly reason: 'NotRunningHere' | 'NotAMember' }
  | { readonly kind: 'allow'; readonly reason: 'Spared'; readonly removedVoters: readonly MemberView[] }
  | Unverifiable
  | TooFewVoters;

export interface Unverifiable {
  readonly kind: 'allow' | 'deny';
  readonly reason: 'Unverifiable';
  /** Set if etcd has a quorum, which may lack the data that the request deletes. */
  readonly lastCopyRisk?: LastCopyRisk;
}

export interface TooFewVoters {
  readonly kind: 'allow' | 'deny';
  readonly reason: 'QuorumAtRisk';
  readonly removedCount: number;
  readonly remainingCount: number;
  readonly requiredCount: number;
  /** The voters that stay, but don't count because their data is at risk. */
  readonly losingData: readonly MemberView[];
  /** True if `quorum: Warn` would allow the request without deletion protection. */
  readonly isDataProtected: boolean;
}

/** Returns null if the outcome depends on etcd's state. */
export function evaluateRequest(shrink: ShrinkForRules): RequestOutcome | null {
  const { user, guards } = shrink;
  if (!isProtectedScaleDown(shrink)) {
    if (guards.every(({ suspended }) => suspended === true))
      return { kind: 'allow', reason: 'Suspended', by: 'suspend' };
    if (isShutdown(shrink) && guards.every(({ policy }) => policy.shutdown === 'Allow')) {
      return { kind: 'allow', reason: 'Suspended', by: 'shutdown' };
    }
  }
  if (isExempt(user, guards)) return { kind: 'allow', reason: 'ExemptCaller' };
  return guards.length === 1 ? null : { kind: 'deny', reason: 'AmbiguousGuard' };
}

export function evaluateCluster(shrink: ShrinkForRules, observation: ObservationForRules): ClusterOutcome {
  return isProtectedScaleDown(shrink) && !removesOnlyFormerVoters(observation)
    ? { kind: 'deny', reason: 'DeletionProtected', protector: shrink.protectedBy }
    : evaluateHealth(shrink, observation);
}

function evaluateHealth(shrink: ShrinkForRules, observation: ObservationForRules): ClusterOutcome {
  const { removedPods, view, failure, lastCopyRisk } = observation;
  if (failure === null && removedPods.length === 0 && !mayDeleteData(shrink, view)) {
    return { kind: 'allow', reason: 'NotRunningHere' };
  }
  if (failure !== null || !hasQuorum(view)) {
    if (followsMemberRemoval(shrink, observation)) return { kind: 'allow', reason: 'NotAMember' };
    const isAllowed = canAllowUnverified(shrink, observation) || risksOnlyDowntime(shrink, observation);
    return { kind: isAllowed ? 'allow' : 'deny', reason: 'Unverifiable' };
  }
  if (lastCopyRisk !== undefined) return { kind: 'deny', reason: 'Unverifiable', lastCopyRisk };
  return evaluateVoters(shrink, getVotersInPods(removedPods, view), view);
}

/** True if a scale-down keeps the PVCs, and deletes only pods whose members seem to have been removed from etcd. */
function followsMemberRemoval({ operation, deletesClaims }: ShrinkForRules, observation: ObservationForRules): boolean {
  const { failure, seemRemoved = false } = observation;
  return operation === 'scale' && deletesClaims !== true && failure === null && seemRemoved;
}

/** Decides by the number of healthy voters that would remain. */
function evaluateVoters(
  shrink: ShrinkForRules,
  removedVoters: readonly MemberView[],
  view: ViewForRules,
): ClusterOutcome {
  const removedCount = removedVoters.length;
  if (removedCount === 0) return { kind: 'allow', reason: 'NotAMember' };
  const removedIds = removedVoters.map(({ id }) => id);
  const { healthy, lagging, losingData } = findRemainingVoters(view, removedIds);
  // Lag is ignored here, because the review of each pod checks it.
  const remainingCount = healthy.length + lagging.length;
  const requiredCount = Math.max(...removedVoters.map((member) => countVotersToKeep(view, member)));
  if (remainingCount >= requiredCount) return { kind: 'allow', reason: 'Spared', removedVoters };
  const isAccepted = acceptsTooFewVoters(shrink, removedCount);
  const isDataProtected = isAccepted && losesProtectedData(shrink);
  const kind = isAccepted && !isDataProtected ? 'allow' : 'deny';
  return { kind, reason: 'QuorumAtRisk', removedCount, remainingCount, requiredCount, losingData, isDataProtected };
}

/** True if data is known to be lost with a pod, despite deletion protection. Whoever deletes the StatefulSet removes etcd. */
function losesProtectedData({ operation, guards: [guard], dataLoss }: ShrinkForRules): boolean {
  return operation !== 'delete' && dataLoss?.isCertain === true && protectsData(guard);
}

/** `quorum: Warn` accepts downtime but not data loss, so it does not apply if claims would be deleted. */
function acceptsTooFewVoters({ operation, guards, deletesClaims }: ShrinkForRules, removedCount: number): boolean {
  // Once the quorum is lost, the remaining deletions are denied. Recreate creates no pod until all old ones are gone,
  // so the update would never finish.
  const wouldStall = operation === 'recreate' && removedCount > 1;
  return guards[0].policy.quorum === 'Warn' && !deletesClaims && !wouldStall;
}

/** True if a scale-down would delete protected claims. A deletion passes, so that no uninstall stops halfway. */
function isProtectedScaleDown(
  shrink: ShrinkForRules,
): shrink is ShrinkForRules & { readonly protectedBy: DeletionProtector } {
  return shrink.operation === 'scale' && shrink.protectedBy !== undefined;
}

/** True if the change stops etcd on purpose. A Recreate update that may lose data is assumed to be a mistake. */
function isShutdown(shrink: ShrinkForRules): boolean {
  const { operation, to, dataLoss } = shrink;
  return operation === 'recreate' ? dataLoss === undefined : to === 0 && !losesDataByPausing(shrink);
}

/** True for a scale-down to 0 that is known to lose data. Unlike a deletion, it suggests that etcd is to come back. */
export function losesDataByPausing({ operation, from, to, dataLoss, deletesClaims }: ShrinkForRules): boolean {
  return operation === 'scale' && to === 0 && (dataLoss?.isCertain === true || (deletesClaims === true && from > 0));
}

/** True if etcd has a leader, and lists no voter in the pods that the request removes. */
function removesOnlyFormerVoters({ removedPods, view, lastCopyRisk }: ObservationForRules): boolean {
  return hasQuorum(view) && lastCopyRisk === undefined && getVotersInPods(removedPods, view).length === 0;
}

/**
 * True if the request deletes volumes that might hold data. A volume holds data even while its member does not run.
 * `whenScaled` deletes a claim only with its pod, so it takes none from a StatefulSet without replicas.
 */
function mayDeleteData(shrink: ShrinkForRules, view: ViewForRules): boolean {
  const { operation, deletesClaims, from, guards } = shrink;
  const hasSeenEtcd = isInForce(guards[0]) || view.leader.kind === 'leaderless';
  const takesClaims = deletesClaims === true && (from > 0 || operation === 'delete');
  return (takesClaims || losesDataByPausing(shrink)) && hasSeenEtcd;
}

/** True if the policy accepts downtime, and the request removes an only voter or pods of several clusters, not their data. */
function risksOnlyDowntime(
  { guards: [guard], operation, from, deletesClaims, dataLoss }: ShrinkForRules,
  { failure, areInSeveralClusters = false }: ObservationForRules,
): boolean {
  const isOnlyVoter = from === 1 && guard.hadOneVoter === true && (guard.voters ?? 1) === 1;
  const isRepair = isOnlyVoter || (operation === 'scale' && areInSeveralClusters);
  const keepsData = deletesClaims !== true && dataLoss === undefined;
  return [guard.policy.quorum === 'Warn', failure === null, isRepair, keepsData].every(Boolean);
}

/** True if `policy.unknown` allows the request although etcd's health can't be determined. */
function canAllowUnverified(
  { guards: [{ policy, access }], deletesClaims }: ShrinkForRules,
  { view, isTransient }: ObservationForRules,
): boolean {
  if (policy.unknown === 'Allow') return !deletesClaims;
  // `AllowUntilSeen` assumes that an etcd whose quorum was never seen has no data. But data might exist if members
  // answer without a leader, or if etcd-guard itself failed to query them.
  if (deletesClaims && (isTransient === true || view.leader.kind === 'leaderless')) return false;
  return policy.unknown === 'AllowUntilSeen' && !isInForce({ access });
}

/** Returns the voters that run, or may run, in these pods. */
function getVotersInPods(pods: readonly string[], view: ViewForRules): readonly MemberView[] {
  const ids = new Set(pods.flatMap((pod) => view.candidateMemberIds(pod)));
  return view.members.filter(({ id, learner }) => !learner && ids.has(id));
}
