import { toSentence } from '../text/sentence.ts';

/**
 * The types of the EtcdGuard conditions that report a problem. Each is present in the status only while it is False.
 * These problems are not visible in the columns of the status table or in a member's health.
 */
const PROBLEM_CONDITIONS: ReadonlySet<string> = new Set([
  'DataKept',
  'Writable',
  'Progressing',
  'ServiceFound',
]);

/** Returns a sentence for each problem that can exist even while etcd has a leader and all voters are healthy. */
export function describeProblems({
  conditions = [],
}: {
  readonly conditions?: readonly Readonly<Record<'type' | 'message', string>>[] | undefined;
}): readonly string[] {
  return conditions.flatMap(({ type, message }) =>
    PROBLEM_CONDITIONS.has(type) ? toSentence(message) : [],
  );
}
