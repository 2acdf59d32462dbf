import { z } from 'zod';
import { parseJson } from '../../text/json.ts';
import { buildMalformedError, buildResponseError, type ApiReply } from './api-failure.ts';
import { untypedResource } from './resources.ts';
import type { Call } from './transport.ts';

/** Asks the API server about the rights of other users. */
export interface AccessReviews {
  /** True if the user may perform the action, according to a SubjectAccessReview. Rejects with an ApiError. */
  isAuthorized(query: AccessQuery, timeoutMs: number): Promise<boolean>;
}

/** The spec of a SubjectAccessReview. */
export interface AccessQuery {
  readonly user: string;
  readonly groups: readonly string[];
  readonly resourceAttributes: Readonly<
    Record<'verb' | 'group' | 'resource' | 'subresource' | 'namespace' | 'name', string>
  >;
}

const API_VERSION = 'authorization.k8s.io/v1';
const reviewSchema = z.object({ status: z.object({ allowed: z.boolean() }) });

/** Implements `AccessReviews`. The callback sends the request. */
export async function reviewAccess(spec: AccessQuery, send: (call: Call) => Promise<ApiReply>): Promise<boolean> {
  const call: Call = {
    verb: 'create',
    resource: untypedResource(`/apis/${API_VERSION}`, 'subjectaccessreviews', null),
    body: { apiVersion: API_VERSION, kind: 'SubjectAccessReview', spec },
  };
  const response = await send(call);
  if (response.status >= 300) throw buildResponseError(call, response);
  const review = reviewSchema.safeParse(parseJson(response.text)).data;
  if (review === undefined) throw buildMalformedError(call, 'no SubjectAccessReview');
  return review.status.allowed;
}
