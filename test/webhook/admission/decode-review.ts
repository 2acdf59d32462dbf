import type { ReviewId } from '../../../src/webhook/admission/response.ts';
import { parseEnvelope, parsePodRequest, type GuardedRequest } from '../../../src/webhook/admission/request.ts';

type Decoded =
  | { readonly kind: 'malformed'; readonly error: string }
  | { readonly kind: 'unusable'; readonly asked: ReviewId; readonly error: string }
  | {
      readonly kind: 'request';
      readonly asked: ReviewId;
      /** null: it takes no pod away. */
      readonly request: GuardedRequest | null;
    };

/** What the guard reads in a body, whatever the body is. */
export function decodeReview(body: unknown): Decoded {
  const envelope = parseEnvelope(body);
  if (typeof envelope === 'string') return { kind: 'malformed', error: envelope };
  const { uid, request } = envelope;
  const asked = { uid };
  const decoded = parsePodRequest(uid, request);
  return typeof decoded === 'string'
    ? { kind: 'unusable', asked, error: decoded }
    : { kind: 'request', asked, request: decoded };
}
