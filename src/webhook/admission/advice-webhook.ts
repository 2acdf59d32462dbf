import { parseAnyObject, type AnyObject } from '../../objects/metadata.ts';
import { formatDenial } from '../../text/denial.ts';
import { allowed, denied } from './response.ts';
import { PATHS, createReviewHandler } from './review-handler.ts';

/** Returns a warning about settings in the object that have no effect, or null if there are none. */
export type Adviser = (object: AnyObject) => string | null;

/** Returns the problems that would make the object unusable, each as `path: message`. */
export type Validator = (object: AnyObject) => readonly string[];

/** The number of problems that a response names. */
const MAX_PROBLEMS = 5;

interface ValidationResult {
  readonly newProblems: readonly string[];
  readonly warnings: readonly string[];
}

/**
 * Creates the webhook that denies writes of invalid etcd-guard custom resources. If the stored object is already
 * invalid, the webhook only warns, so that users can still label that object, delete it or correct it step by step.
 *
 * CEL rules in the CRD can't replace this webhook. Some API servers also apply the rules to status updates, which
 * blocks the status of an invalid stored object.
 */
export function createAdviceWebhook(advisers: readonly Adviser[], validate: Validator) {
  const handle = createReviewHandler<ValidationResult>({
    parse(_uid, request) {
      const object = parseAnyObject(request['object']);
      const problems = validate(object).slice(0, MAX_PROBLEMS);
      const wasInvalid = validate(parseAnyObject(request['oldObject'])).length > 0;
      return {
        newProblems: wasInvalid ? [] : problems,
        warnings: [
          ...(wasInvalid ? problems : []).map((problem) => `still not valid: ${problem}`),
          ...advisers.flatMap((advise) => advise(object) ?? []),
        ],
      };
    },
    async evaluate({ reviewId, request: { newProblems, warnings } }) {
      if (newProblems.length === 0) return allowed(reviewId, { warnings });
      const message = formatDenial({
        why: ["etcd-guard can't use this spec:", ...newProblems],
        next: [['correct that, and apply it again']],
      });
      // Nothing is being deleted here. `operation` only selects the status code, and 'delete' gives 403 Forbidden.
      return denied(reviewId, { operation: 'delete', message, reason: null, warnings });
    },
    onError: ({ reviewId }) => allowed(reviewId),
    onMalformed: () => undefined,
  });
  return { path: PATHS.advice, handle };
}
