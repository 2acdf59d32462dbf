import { isKubernetesController } from '../../decision/callers.ts';
import type { Caller, Operation } from '../../decision/situation.ts';
import type { Verdict } from '../../decision/verdict.ts';
import { OutOfTimeError, type Deadline } from './deadline.ts';
import { GuardSourceError } from './guard-source.ts';
import type { Mode } from './mode.ts';
import type { ReviewTiming } from './request.ts';
import {
  allowed,
  compareWithBudget,
  denied,
  errored,
  toTooManyRequests,
  type ReviewId,
  type ReviewResponse,
} from './response.ts';

// When a review that waited for a seat ends as `Busy`, and what its caller is told (docs/dev/adr/0026).

/** The interval at which client-go repeats a deletion, up to ten times. A drain waits as long after a 429. */
const RETRY_AFTER_SECONDS = 5;

/** True if the review waited for a seat, and has too little time left to wait for a member. */
export function isLate({ wasQueued }: Pick<ReviewTiming, 'wasQueued'>, deadline: Deadline): boolean {
  return wasQueued === true && deadline.isNear;
}

/**
 * True if a late review's verdict may only reflect the time lost in the queue. That must neither be blamed on etcd, nor
 * allow the request under `unknown: Allow`.
 */
export function mayBeCausedByQueue({ kind, reason }: Pick<Verdict, 'kind'> & { readonly reason: string }): boolean {
  return kind === 'deny' || reason === 'Unverifiable';
}

/** True if a review that failed with this error may succeed when it is repeated. */
export function isTransientFailure(error: unknown): boolean {
  return error instanceof OutOfTimeError || (error instanceof GuardSourceError && error.isTransient);
}

interface BusyRequest {
  readonly operation: Operation;
  readonly user: Caller;
  readonly dryRun: boolean;
}

export function buildBusyResponse(
  reviewId: ReviewId,
  { operation, user, dryRun }: BusyRequest,
  mode: Mode | undefined,
): ReviewResponse {
  const reason = 'Busy';
  const noun = operation === 'delete' ? 'deletion' : 'eviction';
  const cause = `etcd-guard is busy, and had no time to review this ${noun}.`;
  // Our commands would take any other answer to a dry run for a verdict.
  if (dryRun) return errored(reviewId, `${cause} Next: repeat the dry run later, or for fewer objects at once.`);
  if (mode === 'audit') {
    const warning = `etcd-guard (audit mode) is busy, and did not review this ${noun}.`;
    return allowed(reviewId, { warnings: [warning], audit: { decision: 'allow', reason } });
  }
  const audit = { decision: 'deny', reason };
  if (operation === 'eviction') {
    const message = compareWithBudget(`${cause} Next: retry, as kubectl drain does by itself.`);
    return denied(reviewId, { operation, message, reason, audit });
  }
  const denial = denied(reviewId, { operation, message: `${cause} Next: retry.`, reason, audit });
  // A controller requeues by itself, and client-go would hold its worker during the retries.
  return toTooManyRequests(denial, isKubernetesController(user) ? undefined : RETRY_AFTER_SECONDS);
}
