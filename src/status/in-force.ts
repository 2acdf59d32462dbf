import { CONNECTION_REFUSED, type Answer, type Policy } from '../decision/situation.ts';
import { isFalse, isTrue, type ConditionState } from '../cluster/api/metav1.ts';

/** Maps the members' error messages to a condition reason. The first match wins. */
const CAUSES: readonly (readonly [RegExp, reason: string])[] = [
  [/\bTLS\b|certificate/i, 'NotInForceTLS'],
  [/\buser\b|password|permission denied|authentication/i, 'NotInForceLogin'],
  [new RegExp(CONNECTION_REFUSED), 'NotInForceConnectionRefused'],
  [/^no answer|timed out|no route|does not resolve/, 'NotInForceNoAnswer'],
];

const NEVER_SEEN = "no quorum of its etcd has ever been seen, so pods that can't be judged may go";

/** The members' answers, or the reason why they could not be asked. */
type AnswersOrFault =
  { readonly answers: ReadonlyMap<string, Answer> } | { readonly fault: string };

/**
 * Builds the InForce condition. A guard with `unknown: AllowUntilSeen` denies deletions that it
 * can't verify only after it has seen a quorum. Returns null for any other policy.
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
