import {
  CONNECTION_REFUSED,
  type Answer,
  type Policy,
  type RejectedSetting,
} from '../decision/situation.ts';
import {
  buildFalseCondition,
  buildTrueCondition,
  type ConditionState,
} from '../kubernetes/api/metav1.ts';

const NO_ANSWER_PATTERN = /^no answer|timed out|no route|does not resolve/;

type FailedAnswer = Exclude<Answer, { readonly kind: 'status' }>;

/** Maps the members' failed answers to the reason of the InForce condition. The first match wins. */
const REASONS: readonly (readonly [(answer: FailedAnswer) => boolean, reason: string])[] = [
  [(answer) => isSettingRejected(answer, 'tls'), 'NotInForceTLS'],
  [(answer) => isSettingRejected(answer, 'login'), 'NotInForceLogin'],
  [({ cause }) => cause.includes(CONNECTION_REFUSED), 'NotInForceConnectionRefused'],
  [({ cause }) => NO_ANSWER_PATTERN.test(cause), 'NotInForceNoAnswer'],
];

function isSettingRejected(answer: FailedAnswer, setting: RejectedSetting): boolean {
  return answer.kind === 'error' && answer.rejectedSetting === setting;
}

const NEVER_SEEN_MESSAGE =
  "no quorum of its etcd has ever been seen, so pods that can't be judged may be deleted";

/** The members' answers, or the reason why etcd-guard could not query them. */
type AnswersOrFailure =
  { readonly answers: ReadonlyMap<string, Answer> } | { readonly failure: string };

/**
 * Builds the InForce condition. With `policy.unknown: AllowUntilSeen`, a guard allows deletions that it can't
 * verify until it has seen a quorum, and denies them from then on. Returns null for any other policy.
 */
export function buildInForceCondition(
  { unknown: unknownPolicy }: Pick<Policy, 'unknown'>,
  hasSeenQuorum: boolean,
  result: AnswersOrFailure,
): ConditionState | null {
  if (unknownPolicy !== 'AllowUntilSeen') return null;
  if (hasSeenQuorum) return buildTrueCondition('QuorumSeen', 'a quorum of its etcd has been seen');
  if ('failure' in result)
    return buildFalseCondition('NotInForceNotAsked', `${NEVER_SEEN_MESSAGE}: ${result.failure}`);
  const failures = [...result.answers].flatMap(([pod, answer]) =>
    answer.kind === 'status' ? [] : [{ pod, answer }],
  );
  const [, reason = 'NotInForceNoQuorum'] =
    REASONS.find(([matches]) => failures.some(({ answer }) => matches(answer))) ?? [];
  const details = failures.map(({ pod, answer }) => `${pod}: ${answer.cause}`).join('; ');
  return buildFalseCondition(
    reason,
    `${NEVER_SEEN_MESSAGE}: ${details || 'its members answer, and form no quorum'}`,
  );
}
