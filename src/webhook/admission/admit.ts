import { unfolded } from '../../text/refusal.ts';
import { getsHandOff } from '../../decision/callers.ts';
import type { Reason } from '../../decision/situation.ts';
import type { Logger } from '../../telemetry/logger.ts';
import type { HandOffOutcome, Metrics } from '../../telemetry/metrics.ts';
import { eventsForFailure, eventsFor, type RecordEvent, type Decided } from './events.ts';
import { deadlineFor } from './deadline.ts';
import {
  dryRunNotice,
  allowed,
  denied,
  errored,
  type ReviewId,
  type ReviewAnswer,
} from './response.ts';
import { reviewRequest, type ReviewerContext, type ReviewResult } from './review.ts';
import { reviewHandler, type ReceivedReview, type ReviewHandler } from './review-handler.ts';
import { decodeRequest, type GuardedRequest } from './request.ts';

/** The dependencies of the pod webhook. */
export interface AdmitContext extends ReviewerContext {
  readonly metrics: Metrics;
  readonly log: Logger;
  readonly recordEvent: RecordEvent;
  /** Adds a decision to the list of recent ones, without blocking. Absent if no such list is kept. */
  readonly keepDecision?: (decided: Decided) => void;
  /** A monotonic clock in milliseconds; the same one that `arrivedAtMs` was read from. */
  readonly monotonicMs: () => number;
}

const REFUSED_BY_FAILURE =
  'etcd-guard failed to judge this request, so it is refused. Next: retry; its log has the cause.';

/** The reasons for allowing a request without having verified that etcd can spare the member. */
const UNCHECKED: ReadonlySet<Reason> = new Set([
  'Suspended',
  'BreakGlass',
  'ExemptCaller',
  'Unverifiable',
]);

/**
 * Creates the handler for reviews of pods, which also counts and logs each one. The handler never throws or rejects.
 */
export function podReviewHandler(context: AdmitContext): ReviewHandler {
  return reviewHandler<GuardedRequest>({
    read: decodeRequest,
    async judge(review) {
      const { request, at } = review;
      context.metrics.reviewStarted();
      const deadline = deadlineFor(at.timeoutMs, at.arrivedAtMs, context.monotonicMs);
      return conclude(review, await reviewRequest(request, context, deadline), context);
    },
    failed: (review, error, message) => fail(review, error, message ?? REFUSED_BY_FAILURE, context),
    unreadable: () => context.metrics.badRequest(),
  });
}

function conclude(
  review: ReceivedReview<GuardedRequest>,
  result: ReviewResult,
  context: AdmitContext,
): ReviewAnswer {
  const { asked, request } = review;
  const { verdict, guard } = result;
  const answer = respond(asked, request, result);
  const { kind: decision, reason } = verdict;
  const durationMs = count(review, { guard, decision, reason }, context);
  const outcome = handOffOutcome(request, result);
  if (outcome !== null) context.metrics.handOff(guard, outcome);
  tell(context, () => report(request, result, { outcome, durationMs }, context));
  return answer;
}

function fail(
  review: ReceivedReview<GuardedRequest>,
  error: unknown,
  message: string,
  context: AdmitContext,
): ReviewAnswer {
  const { asked, request } = review;
  const failed = { guard: null, decision: 'error', reason: 'InternalError' } as const;
  count(review, failed, context);
  tell(context, () => {
    context.log.error({ ...described(request), err: error }, 'could not decide');
    context.keepDecision?.({ ...whatOf(request), ...failed, message });
    for (const one of eventsForFailure(request, message)) context.recordEvent(one);
  });
  return errored(asked, message);
}

function respond(asked: ReviewId, request: GuardedRequest, result: ReviewResult): ReviewAnswer {
  const { verdict, guard } = result;
  const { kind, reason, message, warnings, member } = verdict;
  const selecting = guard && { guard: `${guard.namespace}/${guard.name}` };
  const audit = selecting && { decision: kind, reason, ...selecting, ...(member && { member }) };
  const notes = { warnings, ...(audit && { audit }) };
  if (kind === 'deny') return denied(asked, { operation: request.operation, message, ...notes });
  if (guard === null || !request.dryRun) return allowed(asked, notes);
  return allowed(asked, { ...notes, warnings: [dryRunNotice(request.name, reason), ...warnings] });
}

/** Records the metrics of a finished review and returns its duration in milliseconds. */
function count(
  { request, at }: ReceivedReview<GuardedRequest>,
  { guard, decision, reason }: Pick<Decided, 'guard' | 'decision' | 'reason'>,
  { metrics, monotonicMs }: AdmitContext,
): number {
  const durationMs = monotonicMs() - at.arrivedAtMs;
  metrics.reviewEnded({
    operation: request.operation,
    decision,
    reason,
    guard,
    dryRun: request.dryRun,
    seconds: durationMs / 1000,
  });
  return durationMs;
}

function report(
  request: GuardedRequest,
  result: ReviewResult,
  { outcome, durationMs }: { readonly outcome: HandOffOutcome | null; readonly durationMs: number },
  context: AdmitContext,
): void {
  const { log } = context;
  const { verdict, guard } = result;
  const { kind: decision, reason, message } = verdict;
  const line = {
    ...described(request),
    guard: guard === null ? null : `${guard.namespace}/${guard.name}`,
    decision,
    reason,
    ...(outcome !== null && { handOff: outcome }),
    ...(needsWords(verdict) && { member: verdict.member, message: unfolded(message) }),
    durationMs: Math.round(durationMs * 1000) / 1000,
  };
  if (guard === null) {
    // Most pods are not etcd, and at info level their lines would drown out the relevant ones.
    log.debug(line, 'decided');
    return;
  }
  log.info(line, 'decided');
  context.keepDecision?.({ ...whatOf(request), guard, decision, reason, message });
  for (const one of eventsFor(request, result, outcome)) context.recordEvent(one);
}

/** Runs a callback that logs or records Events, and catches its errors so that they can't change the response. */
function tell({ log }: AdmitContext, telling: () => void): void {
  try {
    telling();
  } catch (error) {
    try {
      log.error({ err: error }, 'could not announce a decision');
    } catch {
      // There is no other place to report it to.
    }
  }
}

/** True if the log line should include the message that the caller saw. */
function needsWords({ kind, reason }: ReviewResult['verdict']): boolean {
  return kind === 'deny' || UNCHECKED.has(reason);
}

/**
 * Returns the outcome of the hand-off, or null if none applied. `refused` means that the caller was entitled to one,
 * but the cluster could not spare the member even as a follower.
 */
function handOffOutcome(
  { operation, user, dryRun }: GuardedRequest,
  { verdict, guard, handOff }: ReviewResult,
): HandOffOutcome | null {
  if (handOff.kind !== 'none') return handOff.kind;
  if (guard === null || dryRun || verdict.kind !== 'deny') return null;
  if (verdict.reason !== 'LeaderProtected') return null;
  return getsHandOff(guard.policy, operation, user) ? 'refused' : null;
}

function whatOf({ operation, namespace, name, dryRun }: GuardedRequest) {
  return { operation, namespace, pod: name, dryRun };
}

function described(request: GuardedRequest) {
  const { uid, operation, namespace, name, user, dryRun, restart, endsAtMs } = request;
  return {
    requestId: uid,
    operation,
    namespace,
    pod: name,
    user: user.name,
    ...(dryRun && { dryRun }),
    ...(restart && { restart }),
    ...(endsAtMs !== undefined && { deadline: true }),
  };
}
