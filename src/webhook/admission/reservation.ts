import type { Obstacle, Situation } from '../../decision/situation.ts';
import type { Allow, HandOffStep } from '../../decision/verdict.ts';
import { withDeadline, type Deadline } from './deadline.ts';
import type { GuardedCluster, NewReservation } from './guard-source.ts';
import type { GuardedRequest } from './request.ts';
import { logIfUnexpected, type Logger } from '../../telemetry/logger.ts';
import { getSafeMessage } from '../../text/error.ts';

/** Builds the ledger entry for a request that is allowed or gets a hand-off. */
export function buildReservation(
  { user, gracePeriodSeconds }: GuardedRequest,
  decision: Allow | HandOffStep,
): NewReservation {
  const handOffTo = decision.kind === 'handOff' ? decision.to.id : null;
  return { reason: decision.reason, by: user.name, gracePeriodSeconds, handOffTo };
}

/**
 * Writes or confirms the ledger entry that an allowed request depends on, if any. Returns `conflict` if the ledger has
 * changed since it was read or the target's member is back, and an obstacle if the ledger can't be written. An optional
 * write (`reserve: 'ifPossible'`) that fails still returns `persisted`, so that the request stays allowed.
 */
export async function persistReservation(
  allow: Allow,
  situation: Situation & { readonly request: GuardedRequest },
  cluster: GuardedCluster,
  { deadline, log }: { readonly deadline: Deadline; readonly log: Logger | undefined },
): Promise<'persisted' | 'conflict' | Obstacle> {
  const isOptional = allow.reserve === 'ifPossible';
  if (allow.reserve === 'no' && !reliesOnEarlierReservation(situation)) return 'persisted';
  try {
    return await (allow.reserve === 'no'
      ? withDeadline(deadline, cluster.confirmReservation(), 'it was not read')
      : writeReservation(allow, situation, cluster, deadline));
  } catch (error) {
    logIfUnexpected(log, error);
    return isOptional ? 'persisted' : { kind: 'LedgerUnavailable', cause: getSafeMessage(error) };
  }
}

async function writeReservation(
  allow: Allow,
  situation: Situation & { readonly request: GuardedRequest },
  cluster: GuardedCluster,
  deadline: Deadline,
): Promise<'persisted' | 'conflict'> {
  const pendingWrite = cluster.reserve(buildReservation(situation.request, allow));
  const hasConflict = (await withDeadline(deadline, pendingWrite, 'it was not written')) === 'conflict';
  if (allow.reserve === 'required') return hasConflict ? 'conflict' : 'persisted';
  const isOutdated = hasConflict || (await hasTargetReturned(situation, cluster, deadline));
  return isOutdated && deadline.remainingMs() > 0 ? 'conflict' : 'persisted';
}

/**
 * True if the target's member was down and answers now, while another pod is reserved. A review that reuses that other
 * reservation writes nothing, so it may have counted on the restarted member without causing a conflict. As after a
 * conflict, a member that has timed out is not asked again.
 */
async function hasTargetReturned(
  { target, answers, reservations }: Situation,
  { etcd, endpoints }: GuardedCluster,
  deadline: Deadline,
): Promise<boolean> {
  const answer = answers?.get(target.name);
  if (answer?.kind !== 'silent' || answer.timedOut || reservations.every(({ isForTarget }) => isForTarget))
    return false;
  const round = etcd.ask(
    endpoints.filter(({ pod }) => pod === target.name),
    deadline.callTimeoutMs(),
  );
  const newAnswers = await withDeadline(deadline, round, 'etcd did not answer');
  return [...newAnswers.values()].some(({ kind }) => kind !== 'silent');
}

/**
 * True if the request is allowed under a reservation that an earlier request made for the same pod. That reservation
 * has to be confirmed, since it may have ended or be about to be released, and newer ones may exist.
 */
function reliesOnEarlierReservation({ request, reservations, answers, obstacle }: Situation): boolean {
  const wasEvaluated = answers !== null && obstacle === null;
  return !request.dryRun && wasEvaluated && reservations.some(({ isForTarget }) => isForTarget);
}
