import { GuardSourceError } from './guard-source.ts';
import type { Json } from '../../text/json.ts';
import {
  allowed,
  buildMalformedReply,
  badRequest,
  type ReviewId,
  type Reply,
  type ReviewResponse,
} from './response.ts';
import { parseEnvelope, type ReviewTiming } from './request.ts';
import { OutOfTimeError } from './deadline.ts';
import { getErrorMessage } from '../../text/error.ts';

/** Answers parsed AdmissionReviews. Never throws or rejects. */
export type ReviewHandler = (review: unknown, timing: ReviewTiming) => Reply | Promise<Reply>;

/** A parsed review. It holds no reference to the request body, which may be large. */
export interface ReceivedReview<Request> {
  readonly reviewId: ReviewId;
  readonly request: Request;
  readonly timing: ReviewTiming;
}

/** The part of handling a review that is specific to one webhook. */
interface Reviewer<Request extends object> {
  /**
   * Parses the request. Returns an error message if the request is malformed. Returns null if this webhook has nothing
   * to check; the request is then allowed. Never throws.
   */
  parse(uid: string, request: Json): Request | string | null;
  evaluate(review: ReceivedReview<Request>): Promise<ReviewResponse>;
  /** Builds the response after an error. `message` is the text of a denial; it is null for an internal error. */
  onError(review: ReceivedReview<Request>, error: unknown, message: string | null): ReviewResponse;
  /** Called for a review that could not be parsed. */
  onMalformed(error: string): void;
}

/** The message that the caller gets for an internal error. */
export const INTERNAL_ERROR_MESSAGE = 'etcd-guard failed, and its log has the cause';

/** Creates a handler with the steps that all webhooks share: parse, evaluate, respond. */
export function createReviewHandler<Request extends object>(reviewer: Reviewer<Request>): ReviewHandler {
  // Not async, because a suspended async function would keep the review's body in memory.
  return (review, timing) => {
    const envelope = parseEnvelope(review);
    if (typeof envelope === 'string') {
      reviewer.onMalformed(envelope);
      return buildMalformedReply(envelope);
    }
    const { uid } = envelope;
    const reviewId = { uid };
    const request = reviewer.parse(uid, envelope.request);
    if (request === null) return toReply(allowed(reviewId));
    if (typeof request !== 'string') return evaluateAndReply({ reviewId, request, timing }, reviewer);
    reviewer.onMalformed(request);
    return toReply(badRequest(reviewId, request));
  };
}

async function evaluateAndReply<Request extends object>(
  review: ReceivedReview<Request>,
  reviewer: Reviewer<Request>,
): Promise<Reply> {
  try {
    return toReply(await reviewer.evaluate(review));
  } catch (error) {
    return toReply(reviewer.onError(review, error, formatFailureDenial(error)));
  }
}

function formatFailureDenial(error: unknown): string | null {
  if (error instanceof OutOfTimeError) return `etcd-guard ran out of time: ${error.message}. Next: retry.`;
  return error instanceof GuardSourceError ? error.message : null;
}

/** Says why a review failed, for the warning on a request that is allowed all the same. */
export function describeFailedReview(error: unknown): string {
  if (error instanceof OutOfTimeError) return error.message;
  return error instanceof GuardSourceError ? getErrorMessage(error.cause ?? error) : INTERNAL_ERROR_MESSAGE;
}

function toReply(body: ReviewResponse): Reply {
  return { status: 200, body };
}

/**
 * The URL path of each webhook. `pods` is the main one, which reviews deletions and evictions. `advice` validates
 * EtcdGuards, and warns if an EtcdGuard or an ExclusiveLock needs a component that is not installed.
 */
export const PATHS = {
  pods: '/validate',
  locks: '/lock',
  injection: '/mutate',
  statefulSets: '/statefulsets',
  advice: '/advice',
  claims: '/claims',
} as const;
