import { parseAnyObject, type AnyObject } from '../../objects/metadata.ts';
import { allowed } from './response.ts';
import { PATHS, reviewHandler } from './review-handler.ts';

/** Returns a warning about settings in the object that have no effect, or null if there are none. */
export type Advise = (object: AnyObject) => string | null;

/** Creates the webhook that returns warnings when one of etcd-guard's resources is written. It never denies. */
export function serveAdvice(advisers: readonly Advise[]) {
  const handle = reviewHandler<readonly string[]>({
    read(_uid, request) {
      const object = parseAnyObject(request['object']);
      const warnings = advisers.flatMap((advise) => advise(object) ?? []);
      return warnings.length === 0 ? null : warnings;
    },
    judge: async ({ asked, request }) => allowed(asked, { warnings: request }),
    failed: ({ asked }) => allowed(asked),
    unreadable: () => undefined,
  });
  return { path: PATHS.advice, handle };
}
