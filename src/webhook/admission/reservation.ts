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
 * changed since it was read, and an obstacle if it can't be written. An optional write (`reserve: 'ifPossible'`) that
 * fails still returns `persisted`, so that the request stays allowed.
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
    const entry = buildReservation(situation.request, allow);
    const outcome = await (allow.reserve === 'no'
      ? withDeadline(deadline, cluster.confirmReservation(), 'it was not read')
      : withDeadline(deadline, cluster.reserve(entry), 'it was not written'));
    const shouldGiveUp = isOptional && deadline.remainingMs() <= 0;
    return outcome === 'conflict' && !shouldGiveUp ? 'conflict' : 'persisted';
  } catch (error) {
    logIfUnexpected(log, error);
    return isOptional ? 'persisted' : { kind: 'LedgerUnavailable', cause: getSafeMessage(error) };
  }
}

/**
 * True if the request is allowed under a reservation that an earlier request made for the same pod. That reservation
 * has to be confirmed, since it may have ended or be about to be released.
 */
function reliesOnEarlierReservation({ request, reservations, answers, obstacle }: Situation): boolean {
  const wasEvaluated = answers !== null && obstacle === null;
  return !request.dryRun && wasEvaluated && reservations.some(({ isForTarget }) => isForTarget);
}
