import { parseAnyObject, type AnyObject } from '../../objects/metadata.ts';
import { allowed } from './response.ts';
import { PATHS, reviewHandler } from './review-handler.ts';

/** Gives a warning of what has no effect in an object that is being written; null: there is none. */
export type Advise = (object: AnyObject) => string | null;

/** Warns those who write an object of ours. Refuses nothing. */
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
