import { GuardSourceError } from './guard-source.ts';
import type { Json } from '../../text/json.ts';
import {
  allowed,
  malformedReply,
  unusable,
  type ReviewId,
  type Reply,
  type ReviewAnswer,
} from './response.ts';
import { decodeEnvelope, type ReviewContext } from './request.ts';

/** Answers parsed AdmissionReviews. Never throws or rejects. */
export type ReviewHandler = (review: unknown, at: ReviewContext) => Reply | Promise<Reply>;

/** A parsed review. It holds no reference to the request body, which may be large. */
export interface ReceivedReview<Request> {
  readonly asked: ReviewId;
  readonly request: Request;
  readonly at: ReviewContext;
}

/** The part of handling a review that is specific to one webhook. */
interface Judge<Request extends object> {
  /**
   * Parses the request. Returns null if this webhook has nothing to check, which allows the request, and an error
   * message if it is malformed. Never throws.
   */
  read(uid: string, request: Json): Request | string | null;
  judge(review: ReceivedReview<Request>): Promise<ReviewAnswer>;
  /** Builds the response after an error. `message` is meant for the caller; it is null for an internal error. */
  failed(review: ReceivedReview<Request>, error: unknown, message: string | null): ReviewAnswer;
  /** Called for a review that could not be parsed. */
  unreadable(error: string): void;
}

/** What the caller is told about an internal error. */
export const OUR_FAILURE = 'etcd-guard failed, and its log has the cause';

/** Creates a handler with the steps that all webhooks share: parse, evaluate, respond. */
export function reviewHandler<Request extends object>(judge: Judge<Request>): ReviewHandler {
  // Not async, because a suspended async function would keep the review's body in memory.
  return (review, at) => {
    const envelope = decodeEnvelope(review);
    if (typeof envelope === 'string') {
      judge.unreadable(envelope);
      return malformedReply(envelope);
    }
    const { apiVersion, uid } = envelope;
    const asked = { apiVersion, uid };
    const request = judge.read(uid, envelope.request);
    if (request === null) return reply(allowed(asked));
    if (typeof request !== 'string') return answer({ asked, request, at }, judge);
    judge.unreadable(request);
    return reply(unusable(asked, request));
  };
}

async function answer<Request extends object>(
  review: ReceivedReview<Request>,
  judge: Judge<Request>,
): Promise<Reply> {
  try {
    return reply(await judge.judge(review));
  } catch (error) {
    const message = error instanceof GuardSourceError ? error.message : null;
    return reply(judge.failed(review, error, message));
  }
}

function reply(body: ReviewAnswer): Reply {
  return { status: 200, body };
}

/** The URL path of each webhook. */
export const PATHS = {
  reviews: '/validate',
  locks: '/lock',
  injection: '/mutate',
  statefulSets: '/statefulsets',
  advice: '/advice',
  claims: '/claims',
} as const;
