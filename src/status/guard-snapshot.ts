import { hasQuorum } from '../decision/cluster-view.ts';
import { isDataOnly, isInForce, usesMetrics } from '../decision/etcd-access.ts';
import { formatSelector } from '../kubernetes/guards/label-selector.ts';
import { getLastKnownVoters, hasInjectSpec, type MemberStatus } from '../kubernetes/guards/guard-resource.ts';
import { compareNames } from '../text/compare-names.ts';
import type { ResolvedGuard } from '../kubernetes/guards/cluster-reader.ts';
import { type ConditionState, buildFalseCondition } from '../kubernetes/api/metav1.ts';
import { getMemberPort } from '../kubernetes/members/live-pod.ts';
import { INJECTION_MISSING_WARNING } from '../webhook/admission/components.ts';
import {
  buildClusterStatus,
  withTransitionTimes,
  UNKNOWN_MEMBER,
  type ClusterStatus,
  type ObservedMember,
  type WorkloadConditions,
} from './cluster-status.ts';
import { buildDataOnlyGap } from './data-only.ts';
import { buildDeletionProtectedCondition } from './deletion-protection.ts';
import { buildInForceCondition } from './in-force.ts';
import { getStoredMetricsCondition } from './metrics-condition.ts';
import { NO_LEFTOVERS } from './leftovers/leftovers.ts';
import type { GuardSnapshot } from './observation.ts';
import { keepsNeededData, type Placement } from './placement.ts';
import { readDirectoryNotes } from './directory-notes.ts';
import type { RoundResult } from './cluster-status.ts';
import { buildAcceptedCondition, type GuardWithContext } from './accepted-condition.ts';

/**
 * Builds the snapshot of an EtcdGuard: the object, its pods, and a function that computes its status from etcd's
 * answers in the same way as the status reconciler does.
 */
export function buildGuardSnapshot(resolved: GuardWithContext): GuardSnapshot {
  const { object, cluster, snapshot, protectionGap, leftovers = NO_LEFTOVERS } = resolved;
  return {
    object,
    cluster,
    pods: (snapshot?.livePods ?? []).toSorted((a, b) => compareNames(a.name, b.name)),
    protectionGap: isDataOnly(cluster.guard) ? buildDataOnlyGap(object, resolved.unprotectedClaims) : protectionGap,
    leftovers,
    accepted: buildAcceptedCondition(resolved),
    buildStatus: (roundResult, now) => buildGuardStatus(resolved, roundResult, now),
    readDirectoryNotes: () => readDirectoryNotes(snapshot),
  };
}

/**
 * Builds the status of an EtcdGuard from etcd's answers and the stored status. `roundResult` is null if etcd was not
 * asked. `workloadConditions` default to those that the Lease holder has stored.
 */
export function buildGuardStatus(
  resolved: GuardWithContext,
  roundResult: RoundResult | null,
  now: string,
  workloadConditions = getStoredWorkloadConditions(resolved),
): ClusterStatus {
  const { guard, pods, failure = 'its pods are not known' } = resolved.cluster;
  const selector = resolved.snapshot && formatSelector(resolved.snapshot.guard.spec.selector);
  const setup = { guard, pods, selector, placement: getPlacement(resolved) };
  const observedCluster = roundResult === null ? { failure, guard, pods } : { ...roundResult, ...setup };
  const hasQuorumNow = roundResult !== null && hasQuorum(roundResult.view);
  // `quorumSeenTime` is permanent, and the protection by metrics ends with their listeners.
  const quorumSeenTime = getQuorumSeenTime(resolved, hasQuorumNow && !usesMetrics(guard), now);
  const isNowInForce = isInForce(guard) || hasQuorumNow;
  const InForce = buildInForceCondition(guard.policy, isNowInForce, observedCluster);
  const extras = {
    ...workloadConditions,
    ...(resolved.leftovers ?? NO_LEFTOVERS).conditions,
    InForce,
    Injects: buildInjectsCondition(resolved),
    DeletionProtected: buildDeletionProtectedCondition(resolved.object, resolved.unprotectedClaims),
    isInForce: isNowInForce,
  };
  const status = withLastKnownVoters(
    buildClusterStatus(observedCluster, buildAcceptedCondition(resolved), now, extras),
    resolved,
  );
  return { ...withTransitionTimes(status, resolved.storedStatus.conditions ?? []), quorumSeenTime };
}

/** Returns undefined for stand-in pods, which hold no data and follow their members. */
function getPlacement({ snapshot, nodes = [] }: GuardWithContext): Placement | undefined {
  if (snapshot === null || snapshot.guard.spec.members.runOn === 'Nodes') return undefined;
  const pods = snapshot.livePods
    .toSorted((a, b) => compareNames(a.name, b.name))
    .map((pod) => ({ pod, port: getMemberPort(snapshot.guard.spec, pod) }));
  return { pods, nodes, isDataKept: keepsNeededData(snapshot.guard.spec) };
}

/** Returns the conditions that only the Lease holder determines, from the stored status. */
export function getStoredWorkloadConditions({ storedStatus, cluster }: ResolvedGuard): WorkloadConditions {
  const find = (type: keyof WorkloadConditions) => {
    const stored = storedStatus.conditions?.find((condition) => condition.type === type);
    return stored?.status === 'False' ? buildFalseCondition(stored.reason, stored.message) : null;
  };
  const DataKept = find('DataKept');
  return {
    Progressing: find('Progressing'),
    ServiceFound: find('ServiceFound'),
    Authenticated: find('Authenticated'),
    MetricsReachable: usesMetrics(cluster.guard) ? getStoredMetricsCondition(storedStatus) : null,
    DataKept: DataKept?.reason === 'ClaimOwnerDeleted' ? DataKept : null,
  };
}

/**
 * Returns when a quorum of the cluster was first seen, or null if none ever was. A status may lack that time,
 * so a stored number of voters also shows that a quorum was seen.
 */
function getQuorumSeenTime({ guard, storedStatus }: ResolvedGuard, hasQuorumNow: boolean, now: string): string | null {
  const { quorumSeenTime, voters, lastCheckTime = now } = storedStatus;
  if (quorumSeenTime !== undefined) return quorumSeenTime;
  if (voters !== undefined) return lastCheckTime;
  return hasQuorumNow || guard?.hasSeenQuorum === true ? now : null;
}

/**
 * Fills in voters, quorum and members from the stored status while no quorum agrees on a member list. The number of
 * healthy voters is then 0 if the members were asked, and unknown otherwise. A later review needs the stored voter
 * count to notice that etcd has lost voters (see `getFormerVoters`).
 */
function withLastKnownVoters(status: ClusterStatus, resolved: GuardWithContext): ClusterStatus {
  const { storedStatus, cluster } = resolved;
  const { expectedVoters = null, quorum = 0, members = [] } = storedStatus;
  // A count from the metrics ends with them. Stored as `voters`, it would mean that the etcd client has seen a quorum.
  const voters = (usesMetrics(cluster.guard) ? getLastKnownVoters(storedStatus) : storedStatus.voters) ?? 0;
  if (status.voters !== null || voters === 0 || !isSameCluster(resolved)) return status;
  const formerMembers = members.filter(({ id }) => id !== undefined).map(toUnknownMember);
  const formerPods = new Set(formerMembers.map(({ pod }) => pod));
  return {
    ...status,
    voters,
    expectedVoters,
    quorum,
    ...(wereMembersQueried(status, resolved) && { healthyVoters: 0, health: `0/${voters}` }),
    members: [...formerMembers, ...status.members.filter(({ pod }) => !formerPods.has(pod))],
  };
}

/**
 * True if etcd's members were queried. An unusable guard, or one that selects no pod, says nothing about etcd's health.
 */
function wereMembersQueried({ conditions }: ClusterStatus, { snapshot }: GuardWithContext): boolean {
  const hasPods = snapshot !== null && snapshot.livePods.length > 0;
  return hasPods && !conditions.some(({ reason }) => reason === 'NotAsked');
}

/** False if the selector has been changed to select other pods, so that the stored voters belong to another cluster. */
function isSameCluster({ object, storedStatus, snapshot }: GuardWithContext): boolean {
  const { observedGeneration, members = [] } = storedStatus;
  if (observedGeneration === (object.metadata.generation ?? 0) || snapshot === null) return true;
  return members.some(({ pod }) => snapshot.livePods.some(({ name }) => name === pod));
}

function toUnknownMember({ pod, name, id }: MemberStatus): ObservedMember {
  return { ...UNKNOWN_MEMBER, pod: pod ?? null, name: name ?? null, id: id ?? null };
}

/**
 * Returns the Injects=False condition if `spec.inject` is set but the injection component is not
 * installed, and null otherwise.
 */
function buildInjectsCondition({
  object,
  storedStatus,
  isInjectionInstalled,
}: GuardWithContext): ConditionState | null {
  const isInstalled = isInjectionInstalled ?? !storedStatus.conditions?.some(({ type }) => type === 'Injects');
  if (isInstalled || !hasInjectSpec(object)) return null;
  return buildFalseCondition('InjectionNotInstalled', INJECTION_MISSING_WARNING);
}
