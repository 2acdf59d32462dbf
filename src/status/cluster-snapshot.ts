import { showsQuorum } from '../decision/cluster-view.ts';
import { selectorText } from '../cluster/guards/label-selector.ts';
import { hasInjectSpec, type MemberStatus } from '../cluster/guards/guard-resource.ts';
import { byName } from '../text/by-name.ts';
import type { ResolvedGuard } from '../cluster/guards/cluster-reader.ts';
import { type ConditionState, isFalse } from '../cluster/api/metav1.ts';
import { NOTHING_INJECTED } from '../webhook/admission/components.ts';
import {
  clusterStatus,
  withTimes,
  UNSEEN,
  type ClusterStatus,
  type ObservedMember,
} from './cluster-status.ts';
import { inForce } from './in-force.ts';
import type { GuardSnapshot } from './observation.ts';
import type { Answered } from './cluster-status.ts';
import { acceptance, type ReadEtcdGuard } from './spec-acceptance.ts';

/** Builds the snapshot of an EtcdGuard. Its status is computed as the reconciler computes it. */
export function clusterSnapshot(read: ReadEtcdGuard): GuardSnapshot {
  const { object, cluster, reading, unprotected } = read;
  return {
    object,
    cluster,
    pods: (reading?.live ?? []).toSorted((a, b) => byName(a.name, b.name)),
    unprotected,
    accepted: acceptance(read),
    buildStatus: (answered, now) => guardStatus(read, answered, now),
  };
}

/**
 * Builds the status of an EtcdGuard from etcd's answers (null if etcd was not asked) and the stored
 * status.
 */
export function guardStatus(
  read: ReadEtcdGuard,
  answered: Answered | null,
  now: string,
): ClusterStatus {
  const { guard, pods, fault = 'its pods are not known' } = read.cluster;
  const selector = read.reading && selectorText(read.reading.guard.spec.selector);
  const seen = answered === null ? { fault, pods } : { ...answered, pods, selector };
  const quorumSeenTime = seenSince(read, answered !== null && showsQuorum(answered.view), now);
  const isSeen = quorumSeenTime !== null;
  const InForce = inForce(guard.policy, isSeen, seen);
  const besides = { InForce, Injects: injectsNothing(read), isSeen };
  const known = withLastKnown(clusterStatus(seen, acceptance(read), now, besides), read);
  return { ...withTimes(known, read.recorded.conditions ?? []), quorumSeenTime };
}

/**
 * Returns when a quorum of the cluster was first seen, or null if none ever was. Earlier versions
 * stored no such time, only the number of voters.
 */
function seenSince(
  { guard, recorded }: ResolvedGuard,
  isSeen: boolean,
  now: string,
): string | null {
  const { quorumSeenTime, voters, lastCheckTime = now } = recorded;
  if (quorumSeenTime !== undefined) return quorumSeenTime;
  if (voters !== undefined) return lastCheckTime;
  return isSeen || guard?.seen === true ? now : null;
}

/**
 * Fills in voters, quorum and members from the stored status while there is no agreed member list.
 * The healthy count is 0 if the members were asked, and unknown otherwise. These values are for
 * display and metrics only; no decision reads them.
 */
function withLastKnown(status: ClusterStatus, read: ReadEtcdGuard): ClusterStatus {
  const { voters = 0, expectedVoters = null, quorum = 0, members = [] } = read.recorded;
  if (status.voters !== null || voters === 0 || !isSameCluster(read)) return status;
  const former = members.filter(({ id }) => id !== undefined).map(silent);
  const names = new Set(former.map(({ pod }) => pod));
  return {
    ...status,
    voters,
    expectedVoters,
    quorum,
    ...(wasAsked(status, read) && { healthyVoters: 0, health: `0/${voters}` }),
    members: [...former, ...status.members.filter(({ pod }) => !names.has(pod))],
  };
}

/**
 * True if etcd was asked. A guard that is unusable or selects no pod says nothing about its health.
 */
function wasAsked({ conditions }: ClusterStatus, { reading }: ReadEtcdGuard): boolean {
  const hasPods = reading !== null && reading.live.length > 0;
  return hasPods && !conditions.some(({ reason }) => reason === 'NotAsked');
}

/** False if the selector has been changed to other pods, so that the stored voters don't apply. */
function isSameCluster({ object, recorded, reading }: ReadEtcdGuard): boolean {
  const { observedGeneration, members = [] } = recorded;
  if (observedGeneration === (object.metadata.generation ?? 0) || reading === null) return true;
  return members.some(({ pod }) => reading.live.some(({ name }) => name === pod));
}

function silent({ pod, name, id }: MemberStatus): ObservedMember {
  return { ...UNSEEN, pod: pod ?? null, name: name ?? null, id: id ?? null };
}

/**
 * Returns the Injects=False condition if `spec.inject` is set but the injection component is not
 * installed, and null otherwise.
 */
function injectsNothing({ object, recorded, injects }: ReadEtcdGuard): ConditionState | null {
  const isInstalled = injects ?? !recorded.conditions?.some(({ type }) => type === 'Injects');
  if (isInstalled || !hasInjectSpec(object)) return null;
  return isFalse('InjectionNotInstalled', NOTHING_INJECTED);
}
