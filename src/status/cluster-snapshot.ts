import { showsQuorum } from '../decision/cluster-view.ts';
import { selectorText } from '../cluster/guards/label-selector.ts';
import type { MemberStatus } from '../cluster/guards/guard-resource.ts';
import { byName } from '../text/by-name.ts';
import type { ResolvedGuard } from '../cluster/guards/cluster-reader.ts';
import { type ConditionState, isFalse } from '../cluster/api/metav1.ts';
import { recordOf } from '../text/json.ts';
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

/** The snapshot of an EtcdGuard in a cluster; its status is the one that is written to the object. */
export function clusterSnapshot(read: ReadEtcdGuard): GuardSnapshot {
  const { object, cluster, reading, unprotected } = read;
  return {
    object,
    cluster,
    pods: (reading?.live ?? []).toSorted((a, b) => byName(a.name, b.name)),
    unprotected,
    accepted: acceptance(read),
    statusOf: (answered, now) => guardStatus(read, answered, now),
  };
}

/** The status of an EtcdGuard, by what etcd has answered (null: it was not asked) and what was recorded before. */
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

/** When a quorum of its etcd was first seen; null: never. Earlier versions kept the number of voters alone. */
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
 * The status with voters, quorum and members as they were last agreed on where no list is agreed on
 * now: none of them healthy if they were asked, else it is not known how many. For people and metrics
 * alone: decisions read none of it.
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

/** A guard that can't be used, or selects no pod, says nothing about how its etcd is. */
function wasAsked({ conditions }: ClusterStatus, { reading }: ReadEtcdGuard): boolean {
  const hasPods = reading !== null && reading.live.length > 0;
  return hasPods && !conditions.some(({ reason }) => reason === 'NotAsked');
}

/** A selector may have been changed to another cluster's pods, whose voters are others. */
function isSameCluster({ object, recorded, reading }: ReadEtcdGuard): boolean {
  const { observedGeneration, members = [] } = recorded;
  if (observedGeneration === (object.metadata.generation ?? 0) || reading === null) return true;
  return members.some(({ pod }) => reading.live.some(({ name }) => name === pod));
}

function silent({ pod, name, id }: MemberStatus): ObservedMember {
  return { ...UNSEEN, pod: pod ?? null, name: name ?? null, id: id ?? null };
}

/** Says that nothing is injected, although the spec names something; null: it does not, or the component is installed. */
function injectsNothing({ object, recorded, injects }: ReadEtcdGuard): ConditionState | null {
  const isInstalled = injects ?? !recorded.conditions?.some(({ type }) => type === 'Injects');
  const { inject = null } = recordOf(object['spec']);
  return inject === null || isInstalled ? null : isFalse('InjectionNotInstalled', NOTHING_INJECTED);
}
