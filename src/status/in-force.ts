import { findRejectedSetting, isTimeout } from '../decision/cause.ts';
import { describeCause } from '../decision/messages/causes.ts';
import { NETWORK_POLICY_LINK } from '../decision/messages/network-policy.ts';
import { describeCertificateLogin } from '../decision/messages/rejected-credentials.ts';
import { listProxyAdvice, type ConnectionEvidence } from '../decision/messages/proxy.ts';
import { findCause, type Answer, type Guard, type Policy } from '../decision/situation.ts';
import { buildFalseCondition, buildTrueCondition, type ConditionState } from '../kubernetes/api/metav1.ts';

type FailedAnswer = Exclude<Answer, { readonly kind: 'status' }>;

/** Maps the members' failed answers to the reason of the InForce condition. The first match wins. */
const REASONS: readonly { reason: string; matches: (answer: FailedAnswer) => boolean }[] = [
  { reason: 'NotInForceTLS', matches: ({ cause }) => findRejectedSetting(cause) === 'tls' },
  { reason: 'NotInForceLogin', matches: ({ cause }) => findRejectedSetting(cause) === 'login' },
  {
    reason: 'NotInForceConnectionRefused',
    matches: ({ cause }) => cause.kind === 'ConnectionRefused',
  },
  { reason: 'NotInForceNoAnswer', matches: ({ kind }) => kind === 'silent' },
];

const NEVER_SEEN_MESSAGE =
  "no quorum of its etcd cluster has ever been seen, so deletions that can't be checked are allowed";

const LOOPBACK_HINT =
  "An etcd server that is embedded in another program may listen on loopback only, and then can't be protected: label its StatefulSet etcd-guard.io/protect=disabled, or delete an EtcdGuard that you wrote";

const NETWORK_POLICY_HINT = `A Ready pod does not answer, so a NetworkPolicy may block etcd-guard: see ${NETWORK_POLICY_LINK}`;

interface Answers {
  readonly answers: ReadonlyMap<string, Answer>;
  readonly pods?: ConnectionEvidence['pods'];
  readonly guard?: Guard;
}

/** The members' answers, or the reason why etcd-guard could not query them. */
type AnswersOrFailure = Answers | { readonly failure: string };

/**
 * Builds the InForce condition. With `policy.unknown: AllowUntilSeen`, a guard allows deletions that it can't
 * verify until it has seen a quorum, and denies them from then on. Returns null for any other policy.
 */
export function buildInForceCondition(
  { unknown: unknownPolicy }: Pick<Policy, 'unknown'>,
  isInForce: boolean,
  result: AnswersOrFailure,
): ConditionState | null {
  if (unknownPolicy !== 'AllowUntilSeen') return null;
  if (isInForce) return buildTrueCondition('QuorumSeen', 'a quorum of its etcd has been seen');
  if ('failure' in result) return buildFalseCondition('NotInForceNotAsked', `${NEVER_SEEN_MESSAGE}: ${result.failure}`);
  const failures = [...result.answers].flatMap(([pod, answer]) => (answer.kind === 'status' ? [] : [{ pod, answer }]));
  const { reason = 'NotInForceNoQuorum' } =
    REASONS.find(({ matches }) => failures.some(({ answer }) => matches(answer))) ?? {};
  const details = failures.map(({ pod, answer }) => `${pod}: ${describeCause(answer.cause)}`).join('; ');
  const message = `${NEVER_SEEN_MESSAGE}: ${details || describeAnsweringMembers(result.answers)}`;
  return buildFalseCondition(reason, [message, ...listHints(reason, result)].join('. '));
}

function listHints(reason: string, { guard, pods = [], answers }: Answers): readonly string[] {
  if (reason === 'NotInForceConnectionRefused') return [LOOPBACK_HINT];
  if (pods.some(({ name, ready }) => ready && isTimeout(findCause(answers.get(name))))) return [NETWORK_POLICY_HINT];
  const certificateLogin = reason === 'NotInForceLogin' && guard !== undefined && describeCertificateLogin(guard);
  return certificateLogin ? [certificateLogin] : listProxyAdvice({ pods, answers }).map(([text]) => text);
}

/** Says why there is no quorum although every member answers. */
function describeAnsweringMembers(answers: ReadonlyMap<string, Answer>): string {
  const clusterIds = [...answers.values()].flatMap((answer) => (answer.kind === 'status' ? [answer.clusterId] : []));
  return new Set(clusterIds).size > 1
    ? 'its pods belong to different etcd clusters'
    : 'its members answer, and form no quorum';
}
