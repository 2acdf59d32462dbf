import { parseAnyObject, type AnyObject } from '../../objects/metadata.ts';
import { allowed } from './response.ts';
import { PATHS, createReviewHandler } from './review-handler.ts';

/** Returns a warning about settings in the object that have no effect, or null if there are none. */
export type Adviser = (object: AnyObject) => string | null;

/** Creates the webhook that returns warnings when one of etcd-guard's resources is written. It never denies. */
export function createAdviceWebhook(advisers: readonly Adviser[]) {
  const handle = createReviewHandler<readonly string[]>({
    parse(_uid, request) {
      const object = parseAnyObject(request['object']);
      const warnings = advisers.flatMap((advise) => advise(object) ?? []);
      return warnings.length === 0 ? null : warnings;
    },
    evaluate: async ({ reviewId, request }) => allowed(reviewId, { warnings: request }),
    onError: ({ reviewId }) => allowed(reviewId),
    onMalformed: () => undefined,
  });
  return { path: PATHS.advice, handle };
}
