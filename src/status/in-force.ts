import { CONNECTION_REFUSED, type Answer, type Policy } from '../decision/situation.ts';
import {
  buildFalseCondition,
  buildTrueCondition,
  type ConditionState,
} from '../kubernetes/api/metav1.ts';

/** Maps the members' error messages to a condition reason. The first match wins. */
const REASONS_BY_CAUSE: readonly (readonly [RegExp, reason: string])[] = [
  [/\bTLS\b|certificate/i, 'NotInForceTLS'],
  [/\buser\b|password|permission denied|authentication/i, 'NotInForceLogin'],
  [new RegExp(CONNECTION_REFUSED), 'NotInForceConnectionRefused'],
  [/^no answer|timed out|no route|does not resolve/, 'NotInForceNoAnswer'],
];

const NEVER_SEEN_MESSAGE =
  "no quorum of its etcd has ever been seen, so pods that can't be judged may go";

/** The members' answers, or the reason why they could not be asked. */
type AnswersOrFailure =
  { readonly answers: ReadonlyMap<string, Answer> } | { readonly failure: string };

/**
 * Builds the InForce condition. A guard with `unknown: AllowUntilSeen` denies deletions that it
 * can't verify only after it has seen a quorum. Returns null for any other policy.
 */
export function buildInForceCondition(
  { unknown }: Pick<Policy, 'unknown'>,
  hasSeenQuorum: boolean,
  result: AnswersOrFailure,
): ConditionState | null {
  if (unknown !== 'AllowUntilSeen') return null;
  if (hasSeenQuorum) return buildTrueCondition('QuorumSeen', 'a quorum of its etcd has been seen');
  if ('failure' in result)
    return buildFalseCondition('NotInForceNotAsked', `${NEVER_SEEN_MESSAGE}: ${result.failure}`);
  const causes = [...result.answers].flatMap(([pod, answer]) =>
    answer.kind === 'status' ? [] : [{ pod, cause: answer.cause }],
  );
  const [, reason = 'NotInForceNoQuorum'] =
    REASONS_BY_CAUSE.find(([pattern]) => causes.some(({ cause }) => pattern.test(cause))) ?? [];
  const details = causes.map(({ pod, cause }) => `${pod}: ${cause}`).join('; ');
  return buildFalseCondition(
    reason,
    `${NEVER_SEEN_MESSAGE}: ${details || 'its members answer, and form no quorum'}`,
  );
}
