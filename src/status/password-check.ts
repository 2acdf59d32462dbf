import { isLeader } from '../decision/cluster-view.ts';
import { formatRepairLink } from '../decision/messages/repair-page.ts';
import { findCause, type Guard } from '../decision/situation.ts';
import type { EtcdCluster, MemberEndpoint, PasswordResult } from '../etcd/types.ts';
import { buildFalseCondition, type ConditionState } from '../kubernetes/api/metav1.ts';
import type { ResolvedGuard } from '../kubernetes/guards/cluster-reader.ts';
import type { RoundResult } from './cluster-status.ts';
import { getStoredWorkloadConditions } from './guard-snapshot.ts';

const LOGIN_TIMEOUT_MS = 2_000;
/** A repair changes the password in etcd and not in the Secret, so only another login shows that it has worked. */
const RETRY_INTERVAL_MS = 60_000;

/**
 * Finds out whether etcd accepts one guard's password, which no other request shows if etcd answers Status without a
 * login. A login is expensive for etcd, so a password that has been accepted is not tried again.
 */
export class PasswordChecker {
  /** The client that `#result` is about. The guard gets a new client whenever its Secrets change. */
  #client: EtcdCluster | undefined;
  #result: PasswordResult = 'unknown';
  #triedAtMs = -Infinity;

  /** Returns the Authenticated=False condition if etcd rejects the password, or the stored one while that is unknown. */
  async check(withClient: ResolvedGuard, round: RoundResult): Promise<ConditionState | null> {
    const { guard } = withClient.cluster;
    const result = await this.#getResult(withClient, round);
    if (result === 'rejected') return buildRejectedCondition(guard);
    const stored = getStoredWorkloadConditions(withClient).Authenticated;
    return result === 'unknown' && stored?.reason === 'PasswordRejected' ? stored : null;
  }

  async #getResult({ snapshot, cluster }: ResolvedGuard, round: RoundResult): Promise<PasswordResult> {
    const client = snapshot?.connection.etcd;
    if (client?.checkPassword === undefined) return 'unknown';
    if (client !== this.#client) this.#startOver(client);
    if (hasRejection(round)) {
      this.#result = 'rejected';
      return this.#result;
    }
    // A login needs a quorum.
    const leader = findLeaderEndpoint(round, cluster.endpoints);
    if (leader === undefined || !this.#isLoginDue()) return this.#result;
    this.#triedAtMs = performance.now();
    const result = await client.checkPassword(leader, LOGIN_TIMEOUT_MS);
    if (result !== 'unknown') this.#result = result;
    return this.#result;
  }

  #startOver(client: EtcdCluster): void {
    this.#client = client;
    this.#result = 'unknown';
    this.#triedAtMs = -Infinity;
  }

  #isLoginDue(): boolean {
    return this.#result !== 'accepted' && performance.now() - this.#triedAtMs >= RETRY_INTERVAL_MS;
  }
}

/** True if a member that wants a login for Status has rejected the password. */
function hasRejection({ answers }: RoundResult): boolean {
  return [...answers.values()]
    .map(findCause)
    .some((cause) => cause?.kind === 'LoginFailed' && cause.cause.kind === 'LoginRejected');
}

function findLeaderEndpoint({ view }: RoundResult, endpoints: readonly MemberEndpoint[]): MemberEndpoint | undefined {
  const leader = view.members.find(({ id }) => isLeader(view, id));
  return endpoints.find(({ pod }) => pod === leader?.pods[0]);
}

function buildRejectedCondition({ namespace, login }: Guard): ConditionState {
  const message = `etcd rejects the password in Secret ${namespace}/${login?.password.name}, so no client or probe can log in with it. etcd keeps its passwords with its data, even if a new installation generates another one. Next: put the password that etcd has into that Secret. If nobody knows it, see ${formatRepairLink('the-root-password-is-lost')}`;
  return buildFalseCondition('PasswordRejected', message);
}
