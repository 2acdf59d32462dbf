// Reports each review of a pod: in the metrics, the log, Events, the list of recent decisions and the trial's record.
import { isEligibleForHandOff } from '../../decision/callers.ts';
import type { Reason } from '../../decision/situation.ts';
import type { Logger } from '../../telemetry/logger.ts';
import type { AdmissionRecord, HandOffOutcome, Metrics } from '../../telemetry/metrics.ts';
import { flattenDenial } from '../../text/denial.ts';
import { AUDITED_LOG_FIELDS, isAudited, reportAuditedDenial, type AuditedDenial } from './audit-mode.ts';
import {
  buildFailureEvents,
  buildPodEvents,
  describeRequest,
  toPodReference,
  type RecordEvent,
  type DecisionRecord,
} from './events.ts';
import type { GuardedRequest } from './request.ts';
import type { ReceivedReview } from './review-handler.ts';
import type { PodReviewContext, ReviewResult } from './review.ts';
import type { RecordIncident, TrialOperation } from './trial-incident.ts';

export interface PodReporter extends Pick<PodReviewContext, 'mode'> {
  readonly metrics: Metrics;
  readonly log: Logger;
  readonly recordEvent: RecordEvent;
  readonly recordIncident?: RecordIncident | undefined;
  /** Adds a decision to the list of recent ones, without blocking. Absent if there is no such list. */
  readonly recordDecision?: (record: DecisionRecord) => void;
  /** A monotonic clock in milliseconds; the same one that `arrivedAtMs` was read from. */
  readonly monotonicMs: () => number;
}

/** The reasons for allowing a request without having verified that etcd can spare the member. */
const UNVERIFIED_REASONS: ReadonlySet<Reason> = new Set(['Suspended', 'BreakGlass', 'ExemptCaller', 'Unverifiable']);

export function reportResult(review: ReceivedReview<GuardedRequest>, result: ReviewResult, context: PodReporter): void {
  const { request } = review;
  const { verdict, guard } = result;
  const decision = isAudited(verdict.kind, context.mode) ? 'allow' : verdict.kind;
  const durationMs = recordMetrics(review, { guard, decision, reason: verdict.reason }, context);
  const outcome = context.mode === 'audit' ? null : getHandOffOutcome(request, result);
  if (outcome !== null) context.metrics.recordHandOff(guard, outcome);
  reportSafely(context, () => reportDecision(request, result, { outcome, durationMs }, context));
}

/** Reports a request that there was no time for. It gets no Event, whose write would add to the load. */
export function reportBusy(review: ReceivedReview<GuardedRequest>, context: PodReporter): void {
  const { request } = review;
  const { log } = context;
  recordMetrics(review, { guard: null, decision: 'error', reason: 'Busy' }, context);
  reportSafely(context, () => {
    if (request.operation === 'delete') log.warn(getLogFields(request), 'too busy to review a deletion');
    else log.warn(getLogFields(request), 'too busy to review an eviction');
  });
}

/** Reports a review that has failed. `message` is what the caller is told. */
export function reportError(
  review: ReceivedReview<GuardedRequest>,
  { error, message }: { readonly error: unknown; readonly message: string },
  context: PodReporter,
): void {
  const { request } = review;
  const failure = { guard: null, decision: 'error', reason: 'InternalError' } as const;
  recordMetrics(review, failure, context);
  reportSafely(context, () => {
    const audited = context.mode === 'audit';
    context.log.error({ ...getLogFields(request), ...(audited && AUDITED_LOG_FIELDS), err: error }, 'could not decide');
    context.recordDecision?.({ ...getRecordFields(request), ...failure, message });
    if (audited) reportAudited(request, { ...failure, message, involvedObjects: [toPodReference(request)] }, context);
    else for (const event of buildFailureEvents(request, message)) context.recordEvent(event);
  });
}

/** Records the metrics of a finished review and returns its duration in milliseconds. */
function recordMetrics(
  { request, timing }: ReceivedReview<GuardedRequest>,
  { guard, decision, reason }: Pick<AdmissionRecord, 'guard' | 'decision' | 'reason'>,
  { metrics, monotonicMs }: PodReporter,
): number {
  const durationMs = monotonicMs() - timing.arrivedAtMs;
  metrics.recordReviewEnded({
    operation: request.operation,
    decision,
    reason,
    guard,
    dryRun: request.dryRun,
    seconds: durationMs / 1000,
  });
  return durationMs;
}

function reportDecision(
  request: GuardedRequest,
  result: ReviewResult,
  { outcome, durationMs }: { readonly outcome: HandOffOutcome | null; readonly durationMs: number },
  context: PodReporter,
): void {
  const { log } = context;
  const { verdict, guard, involvedObjects } = result;
  const { kind: decision, reason, message } = verdict;
  const audited = isAudited(decision, context.mode);
  const fields = {
    ...getLogFields(request),
    guard: guard === null ? null : `${guard.namespace}/${guard.name}`,
    ...(audited ? AUDITED_LOG_FIELDS : { decision }),
    reason,
    ...(outcome !== null && { handOff: outcome }),
    ...(shouldLogMessage(verdict) && { member: verdict.member, message: flattenDenial(message) }),
    durationMs: Math.round(durationMs * 1000) / 1000,
  };
  if (guard === null) {
    // Most pods are not etcd, and at info level their lines would drown out the relevant ones.
    log.debug(fields, 'decided');
    return;
  }
  log.info(fields, 'decided');
  context.recordDecision?.({ ...getRecordFields(request), guard, decision, reason, message });
  if (audited) reportAudited(request, { guard: guard.name, reason, message, involvedObjects }, context);
  else for (const event of buildPodEvents(request, result, outcome)) context.recordEvent(event);
  if (result.wouldTransfer === true) reportSkippedTransfer(request, result, context);
}

function reportSkippedTransfer(
  request: GuardedRequest,
  { involvedObjects }: ReviewResult,
  { recordIncident }: PodReporter,
): void {
  const { user, dryRun } = request;
  const operation = getApiOperation(request);
  recordIncident?.({ outcome: { kind: 'transfer' }, operation, involvedObjects, caller: user.name, dryRun });
}

function reportAudited(
  request: GuardedRequest,
  denial: Pick<AuditedDenial, 'guard' | 'reason' | 'message' | 'involvedObjects'>,
  context: PodReporter,
): void {
  const { namespace, user, dryRun } = request;
  const description = describeRequest(request);
  const operation = getApiOperation(request);
  reportAuditedDenial(
    { ...denial, kind: 'Pod', namespace, description, operation, caller: user.name, dryRun },
    context,
  );
}

/** An update that restarts or terminates etcd is reviewed as an eviction, but no drain retries it. */
export function getApiOperation({ operation, restart, activeDeadlineAtMs }: GuardedRequest): TrialOperation {
  if (operation === 'delete') return 'Deletion';
  return restart === true || activeDeadlineAtMs !== undefined ? 'Update' : 'Eviction';
}

/** Runs a callback that logs or records Events, and catches its errors so that they can't change the response. */
function reportSafely({ log }: PodReporter, callback: () => void): void {
  try {
    callback();
  } catch (error) {
    try {
      log.error({ err: error }, 'could not announce a decision');
    } catch {
      // There is no other place to report it to.
    }
  }
}

/** True if the log line should include the message that the caller saw. */
function shouldLogMessage({ kind, reason }: ReviewResult['verdict']): boolean {
  return kind === 'deny' || UNVERIFIED_REASONS.has(reason);
}

/**
 * Returns the outcome of the hand-off, or null if none applied. `refused` means that the caller was
 * eligible for a hand-off, but none was attempted, for example because the cluster could not
 * spare the member even as a follower.
 */
function getHandOffOutcome(
  { operation, user, dryRun }: GuardedRequest,
  { verdict, guard, handOff }: ReviewResult,
): HandOffOutcome | null {
  if (handOff.kind !== 'not-attempted') return handOff.kind;
  if (guard === null || dryRun || verdict.kind !== 'deny') return null;
  if (verdict.reason !== 'LeaderProtected') return null;
  return isEligibleForHandOff(guard.policy, operation, user) ? 'refused' : null;
}

function getRecordFields({ operation, namespace, name, dryRun }: GuardedRequest) {
  return { operation, namespace, pod: name, dryRun };
}

function getLogFields(request: GuardedRequest) {
  const { uid, operation, namespace, name, user, dryRun, restart, activeDeadlineAtMs } = request;
  return {
    requestId: uid,
    operation,
    namespace,
    pod: name,
    user: user.name,
    ...(dryRun && { dryRun }),
    ...(restart && { restart }),
    ...(activeDeadlineAtMs !== undefined && { deadline: true }),
  };
}
