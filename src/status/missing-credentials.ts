import { hasQuorum } from '../decision/cluster-view.ts';
import { isDataOnly } from '../decision/etcd-access.ts';
import {
  describeCertificateLogin,
  formatCredentialsAdvice,
  lacksUser,
} from '../decision/messages/rejected-credentials.ts';
import type { Guard, ProofAnswer } from '../decision/situation.ts';
import type { RoundOptions } from '../etcd/types.ts';
import { buildFalseCondition, type ConditionState } from '../kubernetes/api/metav1.ts';
import { isAutoMade } from '../kubernetes/guards/auto-made.ts';
import type { ResolvedGuard } from '../kubernetes/guards/cluster-reader.ts';
import { findMetricsCondition, haveAllListeners } from '../kubernetes/guards/etcd-access.ts';
import type { AccessChoice } from './access-choice.ts';
import { describeFailedAnswers } from './cluster-status.ts';
import { getStoredWorkloadConditions } from './guard-snapshot.ts';
import type { PasswordChecker } from './password-check.ts';

const READ_TIMEOUT_MS = 2_000;

/**
 * Returns the Authenticated=False condition if etcd has authentication on and the guard has no credentials, if etcd
 * rejects the guard's password, or if the metrics stand in for credentials that don't work. Returns the stored condition
 * if that can't be determined now.
 *
 * Older versions of etcd answer Status without a user, so only a read shows that an upgrade would lock etcd-guard out.
 * The read goes to the last known leader while the client's round runs, so that both use the same connection.
 */
export async function readAuthenticatedCondition(
  withClient: ResolvedGuard,
  pendingChoice: Promise<AccessChoice>,
  password: PasswordChecker,
  roundOptions: RoundOptions,
): Promise<ConditionState | null> {
  const { guard, etcd, endpoints } = withClient.cluster;
  if (isDataOnly(guard)) return null;
  const leader = guard.login === undefined ? endpoints.filter(({ pod }) => pod === withClient.storedStatus.leader) : [];
  const [read] = leader.length === 0 ? [] : (await etcd.prove(leader, READ_TIMEOUT_MS, roundOptions)).values();
  const choice = await pendingChoice;
  if (choice.condition !== null) return buildConditionBesideMetrics(withClient, choice);
  if (guard.login === undefined) return buildConditionWithoutLogin(withClient, choice, read);
  return password.check(withClient, choice.clientRound);
}

function buildConditionWithoutLogin(
  withClient: ResolvedGuard,
  choice: AccessChoice,
  read: ProofAnswer | undefined,
): ConditionState | null {
  if (read?.lackedUser === true || isUserMissing(choice))
    return buildMissingCondition(withClient.cluster.guard, describeOutlook(withClient));
  const isAuthenticationOff = read?.served === true && read.cause === null;
  // The stored message would say that the metrics are in use.
  const haveMetricsEnded = findMetricsCondition(withClient.storedStatus) !== undefined;
  const stored = getStoredWorkloadConditions(withClient).Authenticated;
  return isAuthenticationOff || haveMetricsEnded || stored?.reason === 'PasswordRejected' ? null : stored;
}

function isUserMissing({ clientRound }: AccessChoice): boolean {
  return [...clientRound.answers.values()].some(lacksUser);
}

function describeOutlook({ object, snapshot }: ResolvedGuard): string {
  const mayUseMetrics =
    snapshot !== null && isAutoMade(object.metadata) && haveAllListeners(snapshot.guard, snapshot.livePods);
  const exception = mayUseMetrics ? " unless etcd's metrics answer" : '';
  return `From 3.4.42, 3.5.28 and 3.6 on, etcd requires them for etcd-guard's checks, so rollouts and drains stop${exception}`;
}

function buildConditionBesideMetrics(withClient: ResolvedGuard, choice: AccessChoice): ConditionState | null {
  const { guard, failure } = withClient.cluster;
  if (isUserMissing(choice)) {
    return buildMissingCondition(guard, "So it checks pods by etcd's metrics, and can't check the deletion of a PVC");
  }
  // Only the client port is out of reach, which the condition for the metrics says.
  if (guard.login === undefined && guard.usesTls !== true) return null;
  // While etcd has no quorum, the failure of the client says nothing about its settings.
  if (!hasQuorum(choice.round.view)) return getStoredWorkloadConditions(withClient).Authenticated;
  const [cause = failure ?? 'no quorum answers'] = describeFailedAnswers(choice.clientRound.answers);
  const message = `the credentials in spec.members don't work (${cause}), so etcd's metrics stay in use. Next: correct spec.members of EtcdGuard ${guard.namespace}/${guard.name}, or the Secrets that it names`;
  return buildFalseCondition('CredentialsFailing', message);
}

function buildMissingCondition(guard: Guard, consequence: string): ConditionState {
  const next = [formatCredentialsAdvice(guard), describeCertificateLogin(guard) ?? []].flat().join('. ');
  const message = `etcd has authentication on, and the EtcdGuard has no credentials. ${consequence}. Next: ${next}`;
  return buildFalseCondition('CredentialsMissing', message);
}
