import { getBreakGlass } from '../../decision/rules/break-glass.ts';
import { buildBusyResponse, isLate, isTransientFailure } from './busy.ts';
import { createDeadline } from './deadline.ts';
import { mustQueueDeletion, type GuardFilter } from './deletion-queue.ts';
import { BusyError, type Flow, type FlowControl } from './flow-control.ts';
import { getApiOperation, reportBusy, reportError, reportResult, type PodReporter } from './pod-reports.ts';
import {
  formatDryRunNotice,
  allowed,
  compareWithBudget,
  denied,
  errored,
  withRetry,
  type ReviewId,
  type ReviewResponse,
} from './response.ts';
import { reviewPodRequest, type PodReviewContext, type ReviewResult } from './review.ts';
import { createReviewHandler, type ReceivedReview, type ReviewHandler } from './review-handler.ts';
import { parsePodRequest, type GuardedRequest, type ReviewTiming, type TargetPod } from './request.ts';

/** The dependencies of the pod webhook. */
export interface PodHandlerContext extends Omit<PodReviewContext, 'log'>, PodReporter {
  readonly flowControl: FlowControl;
  /** Guesses without any I/O whether the pod runs a member. This only chooses a queue. */
  readonly isKnownMember: (pod: TargetPod, filter?: GuardFilter) => boolean;
  /** Set if concurrent reviews of the same pod share all of their work, so that they can share a seat. */
  readonly reviewsShareWork?: true | undefined;
}

const INTERNAL_ERROR_DENIAL = 'etcd-guard failed to evaluate this request. Next: retry; its log has the cause.';

/**
 * Creates the handler for reviews of pods. The handler never throws or rejects.
 */
export function createPodReviewHandler(context: PodHandlerContext): ReviewHandler {
  return createReviewHandler<GuardedRequest>({
    parse: parsePodRequest,
    async evaluate(review) {
      context.metrics.recordReviewStarted();
      return finishReview(review, await scheduleReview(review, context), context);
    },
    onError: (review, error, message) =>
      error instanceof BusyError
        ? turnAway(review, context)
        : failReview(review, error, message ?? INTERNAL_ERROR_DENIAL, context),
    onMalformed: () => context.metrics.recordBadRequest(),
  });
}

function scheduleReview(
  { request, timing }: ReceivedReview<GuardedRequest>,
  context: PodHandlerContext,
): Promise<ReviewResult> {
  const { flowControl } = context;
  const flow = chooseFlow(request, context);
  if (flow === null) return flowControl.runAtOnce(() => runReview(request, timing, context));
  return flowControl.runQueued(flow, timing, (timingWithWait) => runReview(request, timingWithWait, context));
}

/** Returns null for a review that must not wait, such as that of an update, which the restore depends on. */
function chooseFlow(request: GuardedRequest, context: PodHandlerContext): Flow | null {
  const { isKnownMember, reviewsShareWork, nowMs } = context;
  const { namespace, name, pod, user } = request;
  if (getApiOperation(request) === 'Eviction')
    return { queue: isKnownMember(request) ? 'memberEvictions' : 'otherEvictions' };
  if (request.operation !== 'delete' || pod === null) return null;
  const deletion = { user, terminating: pod.terminating, breakGlass: getBreakGlass(pod.annotations) };
  const mustQueue = mustQueueDeletion(deletion, (filter) => isKnownMember(request, filter), nowMs());
  return mustQueue ? { queue: 'deletions', ...(reviewsShareWork && { sharingKey: `${namespace}/${name}` }) } : null;
}

async function runReview(
  request: GuardedRequest,
  { timeoutMs, arrivedAtMs, wasQueued }: ReviewTiming,
  context: PodHandlerContext,
): Promise<ReviewResult> {
  const deadline = createDeadline(timeoutMs, arrivedAtMs, context.monotonicMs);
  try {
    return await reviewPodRequest(request, { ...context, wasQueued }, deadline);
  } catch (error) {
    throw isLate({ wasQueued }, deadline) && isTransientFailure(error) ? new BusyError() : error;
  }
}

/** Answers a request that there was no time for. */
function turnAway(review: ReceivedReview<GuardedRequest>, context: PodHandlerContext): ReviewResponse {
  const { reviewId, request } = review;
  reportBusy(review, context);
  return buildBusyResponse(reviewId, request, context.mode);
}

function finishReview(
  review: ReceivedReview<GuardedRequest>,
  result: ReviewResult,
  context: PodHandlerContext,
): ReviewResponse {
  const { reviewId, request } = review;
  const response = buildVerdictResponse(reviewId, request, result);
  reportResult(review, result, context);
  return result.onLostNode === false ? response : withRetry(response, request.retryAfterSeconds);
}

function failReview(
  review: ReceivedReview<GuardedRequest>,
  error: unknown,
  message: string,
  context: PodHandlerContext,
): ReviewResponse {
  const { reviewId, request } = review;
  reportError(review, { error, message }, context);
  // Code 500 would end the whole drain, also for a pod that is no etcd.
  if (request.operation === 'eviction' && !request.dryRun && isTransientFailure(error))
    return denied(reviewId, {
      operation: 'eviction',
      message: formatForCaller(request, message),
      reason: 'InternalError',
    });
  return withRetry(errored(reviewId, message), request.retryAfterSeconds);
}

/** A dry run keeps the verdict's own message, which `check` prints. */
function formatForCaller(request: GuardedRequest, denial: string): string {
  return getApiOperation(request) === 'Eviction' && !request.dryRun ? compareWithBudget(denial) : denial;
}

function buildVerdictResponse(reviewId: ReviewId, request: GuardedRequest, result: ReviewResult): ReviewResponse {
  const { verdict, guard } = result;
  const { kind, reason, message, warnings, member } = verdict;
  const guardAnnotation = guard && { guard: `${guard.namespace}/${guard.name}` };
  const audit = guardAnnotation && {
    decision: kind,
    reason,
    ...guardAnnotation,
    ...(member && { member }),
  };
  const extras = { warnings, ...(audit && { audit }) };
  if (kind === 'deny')
    return denied(reviewId, {
      operation: request.operation,
      message: formatForCaller(request, message),
      reason,
      ...extras,
    });
  if (guard === null || !request.dryRun) return allowed(reviewId, extras);
  return allowed(reviewId, {
    ...extras,
    warnings: [formatDryRunNotice(request.name, reason), ...warnings],
  });
}
