import {
  leads,
  showsQuorum,
  votersToKeep,
  type ClusterView,
  type MemberView,
} from './cluster-view.ts';
import { findNewerData, UNNAMED_CORRUPTION, type LastCopyRisk } from './last-copy.ts';
import type { MemberId } from './member-id.ts';
import type { Answer, Guard, Reservation, Situation } from './situation.ts';

/** A situation together with all that is derived from it, for one reading of which member the pod is. */
export interface Case {
  readonly situation: Situation;
  /** The one guard that selects the pod; null if none or several do. */
  readonly guard: Guard | null;
  /** null: etcd has not been asked. */
  readonly view: ClusterView | null;
  /** The pod's own answer; null: etcd has not been asked. */
  readonly answer: Answer | null;
  /** The member that the pod is taken to be; null: none, or not known. */
  readonly member: MemberView | null;
  readonly memberId: MemberId | null;
  /** All members that it could be. */
  readonly readings: readonly (MemberId | null)[];
  /** Healthy voters without the target. */
  readonly remainingHealthyVoters: readonly MemberView[];
  /** Voters without the target that would be healthy if they did not lag. */
  readonly laggards: readonly MemberView[];
  /** The target's own reservation, if it was allowed to go before. */
  readonly own: Reservation | null;
}

/** How long a repeated request goes through under the reservation that the first one made. */
const OWN_RESERVATION_MS = 60_000;

/** Whether the target was allowed to go longer ago than that, and is still there. */
export function isOverdue({ own }: Case): boolean {
  return own !== null && own.ageMs > OWN_RESERVATION_MS;
}

/** The pod answers, but with the id of another cluster. */
export function answersForAnotherCluster({ view, answer }: Case): boolean {
  return (
    answer?.kind === 'status' && view?.clusterId !== null && answer.clusterId !== view?.clusterId
  );
}

/** Its member is the one that a quorum of voters names. */
export function isConfirmedLeader({ view, memberId }: Case): boolean {
  return leads(view, memberId);
}

/**
 * Its guard has never seen a quorum of its etcd, nor does it now. That nobody else has seen one meanwhile is told by
 * the ledger alone, which is swapped only as it was read. So the guard counts as one that has where the ledger, time, or
 * something else is missing only for now.
 */
export function isNeverSeen({ guard, view, situation: { obstacle } }: Case): boolean {
  if (guard?.neverSeen !== true || (view !== null && showsQuorum(view))) return false;
  return obstacle === null || obstacle.kind === 'Misconfigured';
}

/** How many healthy voters have to be left. */
export function neededWithout({ member, view }: Case): number {
  return view === null ? 0 : votersToKeep(view, member);
}

/** Fewer healthy voters than needed would be left. */
export function hasTooFewVoters(c: Case): boolean {
  return c.remainingHealthyVoters.length < neededWithout(c);
}

/** Etcd would go on without it, but too few of the expected voters would be left. */
export function isBelowExpectedQuorum(c: Case): boolean {
  return hasTooFewVoters(c) && c.remainingHealthyVoters.length >= (c.view?.quorum ?? 0);
}

/** Its volume should have outlived the pod, and whoever lets it go relies on that; but the claim goes as well, or may. */
export function losesVolume({ situation: { target } }: Pick<Case, 'situation'>): boolean {
  return target.data.kind !== 'stays' && target.data.byClaim === true;
}

/** By policy a quorum may be lost for a while; never data that the others may not have. */
export function acceptsDowntime(c: Pick<Case, 'guard' | 'situation'>): boolean {
  return c.guard?.policy.quorum === 'Warn' && !losesVolume(c);
}

/** Its member is the confirmed leader of a cluster that has no other voter. */
export function isOnlyVoter(c: Case): boolean {
  return isConfirmedLeader(c) && c.view?.voters === 1;
}

/** Returns why the data that would be lost with the pod may be the last good copy; null if it is not. */
export function findLastCopyRisk({ situation, view, member }: Case): LastCopyRisk | null {
  const { target, pods, answers } = situation;
  if (target.data.kind === 'stays' || view?.leader.kind !== 'confirmed' || answers === null) {
    return null;
  }
  const recorded = pods.find(({ name }) => name === target.name)?.recorded;
  const newerData = findNewerData({ pods: [target.name], recorded }, view, answers);
  if (newerData !== null) return newerData;
  return view.corruptUnnamed === true && member?.learner === false ? UNNAMED_CORRUPTION : null;
}
