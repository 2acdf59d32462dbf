import { toSentence } from '../text/sentence.ts';

/**
 * Conditions for problems that neither the status columns nor the members' health show. Each condition is in the status
 * only while it is not True.
 */
const PROBLEM_CONDITIONS: ReadonlySet<string> = new Set([
  'DataKept',
  'Writable',
  'Progressing',
  'ServiceFound',
  'Authenticated',
]);

/** Returns a sentence for each problem that can exist even while etcd has a leader and all voters are healthy. */
export function describeProblems({
  conditions = [],
}: {
  readonly conditions?: readonly Readonly<Record<'type' | 'message', string>>[] | undefined;
}): readonly string[] {
  return conditions.flatMap(({ type, message }) => (PROBLEM_CONDITIONS.has(type) ? toSentence(message) : []));
}
