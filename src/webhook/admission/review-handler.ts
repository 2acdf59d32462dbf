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

/** A review without the body that it came in, which may be large. */
export interface ReceivedReview<Request> {
  readonly asked: ReviewId;
  readonly request: Request;
  readonly at: ReviewContext;
}

/** What one webhook makes of its reviews. */
interface Judge<Request extends object> {
  /** Decodes it. null: nothing that is judged here, so it is allowed. A string says why it can't be judged. Never throws. */
  read(uid: string, request: Json): Request | string | null;
  judge(review: ReceivedReview<Request>): Promise<ReviewAnswer>;
  /** The answer when `judge` failed; `message` is for the caller, and may be null if the failure is our own. */
  failed(review: ReceivedReview<Request>, error: unknown, message: string | null): ReviewAnswer;
  /** Hears of a review that could not be read. */
  unreadable(error: string): void;
}

/** What webhooks that refuse nothing say of a failure of our own. */
export const OUR_FAILURE = 'etcd-guard failed, and its log has the cause';

/** The steps that all webhooks have in common: decodes, has it judged, responds. */
export function reviewHandler<Request extends object>(judge: Judge<Request>): ReviewHandler {
  // Not async itself: while something is waited for, nothing may hold on to the review's body.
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

/** Where the server answers, which tells apart what webhooks of ours are asked for. */
export const PATHS = {
  reviews: '/validate',
  locks: '/lock',
  injection: '/mutate',
  statefulSets: '/statefulsets',
  advice: '/advice',
  claims: '/claims',
} as const;
