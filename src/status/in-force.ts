import { CONNECTION_REFUSED, type Answer, type Policy } from '../decision/situation.ts';
import { isFalse, isTrue, type ConditionState } from '../cluster/api/metav1.ts';

/** What keeps a guard from reaching a quorum, by what its members said or why they were not asked. */
const CAUSES: readonly (readonly [RegExp, reason: string])[] = [
  [/\bTLS\b|certificate/i, 'NotInForceTLS'],
  [/\buser\b|password|permission denied|authentication/i, 'NotInForceLogin'],
  [new RegExp(CONNECTION_REFUSED), 'NotInForceConnectionRefused'],
  [/^no answer|timed out|no route|does not resolve/, 'NotInForceNoAnswer'],
];

const NEVER_SEEN = "no quorum of its etcd has ever been seen, so pods that can't be judged may go";

/** An etcd that was asked, or why it was not. */
type AnswersOrFault =
  { readonly answers: ReadonlyMap<string, Answer> } | { readonly fault: string };

/**
 * Whether a guard refuses what it can't judge, which one with `unknown: AllowUntilSeen` does only once it has seen a
 * quorum. null: its policy does not depend on that.
 */
export function inForce(
  { unknown }: Pick<Policy, 'unknown'>,
  isSeen: boolean,
  asked: AnswersOrFault,
): ConditionState | null {
  if (unknown !== 'AllowUntilSeen') return null;
  if (isSeen) return isTrue('QuorumSeen', 'a quorum of its etcd has been seen');
  if ('fault' in asked) return isFalse('NotInForceNotAsked', `${NEVER_SEEN}: ${asked.fault}`);
  const causes = [...asked.answers].flatMap(([pod, answer]) =>
    answer.kind === 'status' ? [] : [{ pod, cause: answer.cause }],
  );
  const [, reason = 'NotInForceNoQuorum'] =
    CAUSES.find(([pattern]) => causes.some(({ cause }) => pattern.test(cause))) ?? [];
  const told = causes.map(({ pod, cause }) => `${pod}: ${cause}`).join('; ');
  return isFalse(reason, `${NEVER_SEEN}: ${told || 'its members answer, and form no quorum'}`);
}
