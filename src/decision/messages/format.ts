import type { MessageContext } from '../rule-context.ts';
import type { MemberListState } from '../cluster-view.ts';
import { withReadResults } from '../read-results.ts';
import { type PodFacts, type Reservation, findCause } from '../situation.ts';
import { describeCause, describeHealthProblem } from './causes.ts';
import { formatNames, MAX_NAMES_SHOWN } from '../../text/names.ts';

// Phrases that the messages of several rules share.

export { formatNames, MAX_NAMES_SHOWN };

/** Returns the name of the target, which is the pod under review. */
export function getTargetName({ situation: { target } }: MessageContext): string {
  return target.name;
}

/**
 * Returns the subject and verb that describe the request in a message. For the eviction of a stand-in the subject is
 * the node, because the user is draining the node. `name` is the subject's bare name. The verb completes "<subject>
 * can't be ...". `isRetried` is set for evictions, which a drain retries automatically.
 */
export function describeRequest({ guard, situation: { request, target } }: MessageContext) {
  const pod = { subject: target.name, name: target.name };
  if (request.operation === 'delete') return { ...pod, verb: 'deleted' };
  if (request.restart === true) return { ...pod, verb: 'restarted' };
  if (request.activeDeadlineAtMs !== undefined) return { ...pod, verb: 'ended' };
  return guard?.membersRunOnNodes === true && target.node !== undefined
    ? { subject: `Node ${target.node}`, name: target.node, verb: 'drained yet', isRetried: true }
    : { ...pod, verb: 'evicted yet', isRetried: true };
}

/** Returns what a denial means for the target, such as `can't be deleted`. In audit mode the target can be deleted. */
export function describeRestriction(context: MessageContext, { isTransient = false } = {}): string {
  if (context.situation.isAuditMode) return isTransient ? 'would have to wait' : "can't be spared";
  return isTransient ? 'has to wait' : `can't be ${describeRequest(context).verb}`;
}

/** Qualifies the loss of a deleted PVC's data. etcd-guard has no permission to read the volume's reclaim policy. */
export const UNLESS_RETAINED = ', unless the volume is retained';

/** Returns the end of a suggested step, which says whether the user has to retry the request. */
export function formatRetrySuffix(context: MessageContext): string {
  return describeRequest(context).isRetried === true ? '; a drain retries by itself' : ', then retry';
}

export function formatReservationAge({ ageMs }: Reservation): string {
  return `${Math.round(ageMs / 1000)} s ago`;
}

export function formatReservationExpiry({ expiresInMs }: Reservation): string {
  return expiresInMs === undefined ? 'later' : `in ${Math.ceil(expiresInMs / 1000)} s`;
}

/** The suggested step when several EtcdGuards select the same pod. */
export const SINGLE_GUARD_ADVICE = ['change their selectors so that only one matches, or delete the others'] as const;

/** Returns, for example, `etcd cluster default/etcd`. */
export function formatClusterName(context: MessageContext): string {
  return `etcd cluster ${formatGuardName(context)}`;
}

/** Returns, for example, `default/etcd`. Messages use this name for both the EtcdGuard and its cluster. */
export function formatGuardName({ guard, situation: { target } }: MessageContext): string {
  return `${guard?.namespace ?? target.namespace}/${guard?.name ?? '?'}`;
}

/**
 * Returns a clause that explains why there is no agreed member list, or null if there is one. `silentSuffix` gives
 * details, such as the silent members, and is appended if no quorum of voters agrees on a list.
 */
export function describeMissingMemberList(memberListState: MemberListState, silentSuffix = ''): string | null {
  if (memberListState === 'conflicting') return 'its pods answer for several clusters, each with a quorum';
  return memberListState === 'no-quorum' ? `no quorum of voters agrees on a member list${silentSuffix}` : null;
}

/**
 * Returns, for example, `member 950d1acfbb4914e5, term 2; 3/3 voters healthy, quorum 2`, or an
 * empty string without an agreed member list.
 */
export function formatClusterSummary({ memberId, candidateIds, view, situation }: MessageContext): string {
  if (view === null || view.memberListState !== 'agreed') return '';
  const qualifier = candidateIds.length > 1 ? 'perhaps ' : '';
  const id = memberId === null ? '' : `${qualifier}member ${memberId}, `;
  const byMetrics = view.fromMetrics?.isListEstimated ? 'voters estimated from metrics' : 'by metrics';
  const source = view.fromMetrics === undefined ? `term ${view.term ?? '?'}` : byMetrics;
  const { healthyVoters } = withReadResults(view, situation);
  return `${id}${source}; ${healthyVoters}/${view.voters} voters healthy, quorum ${view.quorum}`;
}

export function describeRemainingVoters({ remainingHealthyVoters }: MessageContext): string {
  return `${formatHealthyVoterCount(remainingHealthyVoters.length)} would be left`;
}

export function formatHealthyVoterCount(count: number): string {
  return `${count} healthy ${count === 1 ? 'voter' : 'voters'}`;
}

/** Returns ` for N expected voters` if more voters are expected than exist; otherwise an empty string. */
export function formatExpectedVotersSuffix({ view }: MessageContext): string {
  const expectsMoreVoters = view !== null && view.expectedVoters > view.voters;
  return expectsMoreVoters ? ` for ${view.expectedVoters} expected voters` : '';
}

/**
 * Explains why the target is not healthy. If the target pod did not answer, returns why it did not. The member's
 * `problem` could mislead in that case: it may describe another pod that reports the same member id.
 */
export function describeUnhealthyTarget({ answer, member }: MessageContext): string {
  if (answer !== null && answer.kind !== 'status') return describeCause(answer.cause);
  return describeHealthProblem(member ?? { problem: null });
}

/** Returns the pods that gave no Status. */
export function listSilentPods({ situation: { pods, answers } }: MessageContext): readonly PodFacts[] {
  return pods.filter(({ name }) => answers?.get(name)?.kind !== 'status');
}

/** Advises on the pods that gave no Status: `wait for etcd-1 to start`, or `bring back etcd-1`. */
export function formatComeBackStep(context: MessageContext): string {
  const names = listSilentPods(context).map(({ name }) => name);
  if (names.length === 0) return 'bring back the members without a pod';
  const stopped = names.filter((name) => findCause(context.situation.answers?.get(name))?.kind !== 'Starting');
  return stopped.length === 0 ? `wait for ${formatNames(names)} to start` : `bring back ${formatNames(stopped)}`;
}

/** Lists the pods that did not answer, with the causes. Returns an empty string if all answered. */
export function describeSilentPods(context: MessageContext): string {
  const descriptions = listSilentPods(context).map(({ name, address }) => {
    const cause = findCause(context.situation.answers?.get(name));
    return `${name}${address === null ? '' : ` at ${address}`}: ${cause === null ? 'not asked' : describeCause(cause)}`;
  });
  return formatNames(descriptions);
}

/**
 * Describes the first address that several pods share (`a and b have the same address x:2379`), or
 * returns null.
 */
export function describeSharedAddress(pods: readonly PodFacts[]): string | null {
  for (const { name, address } of pods) {
    const podsAtAddress = address === null ? [] : pods.filter((pod) => pod.address === address);
    const [, second, third] = podsAtAddress;
    if (second === undefined) continue;
    if (third !== undefined) return `${podsAtAddress.length} pods have the same address ${address}`;
    return `${name} and ${second.name} have the same address ${address}`;
  }
  return null;
}

export function formatSilentPodsSuffix(context: MessageContext): string {
  return listSilentPods(context).length === 0 ? '' : ` (${describeSilentPods(context)})`;
}
