import {
  describeCertificateLogin,
  formatCredentialsAdvice,
  lacksUser,
} from '../decision/messages/rejected-credentials.ts';
import type { RoundOptions } from '../etcd/types.ts';
import { buildFalseCondition, type ConditionState } from '../kubernetes/api/metav1.ts';
import type { ResolvedGuard } from '../kubernetes/guards/cluster-reader.ts';
import type { RoundResult } from './cluster-status.ts';
import { getStoredWorkloadConditions } from './guard-snapshot.ts';

const READ_TIMEOUT_MS = 2_000;

/**
 * Returns the Authenticated=False condition if etcd has authentication on, and the guard has no credentials. Returns
 * the stored condition if that can't be determined now.
 *
 * Older versions of etcd answer Status without a user, so only a read shows that an upgrade would lock etcd-guard out.
 * The read goes to the last known leader while `round` runs, so that both use the same connection.
 */
export async function readAuthenticatedCondition(
  resolved: ResolvedGuard,
  round: Promise<RoundResult>,
  roundOptions: RoundOptions,
): Promise<ConditionState | null> {
  const { guard, etcd, endpoints } = resolved.cluster;
  if (guard.login !== undefined) return null;
  const leader = endpoints.filter(({ pod }) => pod === resolved.storedStatus.leader);
  const [read] = leader.length === 0 ? [] : (await etcd.prove(leader, READ_TIMEOUT_MS, roundOptions)).values();
  const { answers } = await round;
  if (read?.lackedUser === true || [...answers.values()].some(lacksUser)) {
    const next = [formatCredentialsAdvice(guard), describeCertificateLogin(guard) ?? []].flat().join('. ');
    const message = `etcd has authentication on, and the EtcdGuard has no credentials. From 3.4.42, 3.5.28 and 3.6 on, etcd requires them for etcd-guard's checks, so rollouts and drains stop. Next: ${next}`;
    return buildFalseCondition('CredentialsMissing', message);
  }
  const isAuthenticationOff = read?.served === true && read.cause === null;
  return isAuthenticationOff ? null : getStoredWorkloadConditions(resolved).Authenticated;
}
