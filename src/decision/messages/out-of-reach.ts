import type { Advice } from '../../text/denial.ts';
import { isTimeout } from '../cause.ts';
import { isInForce } from '../etcd-access.ts';
import { findCause, type Evidence } from '../situation.ts';
import { buildSuspendWithWarning } from './guard-command.ts';
import { findMissingPodsAdvice } from './missing-pods.ts';
import { NETWORK_POLICY_LINK } from './network-policy.ts';
import { listProxyAdvice } from './proxy.ts';

export const MAY_RUN_ELSEWHERE = 'voters without a pod count as down; they may run elsewhere, which is not supported';

/** True if more listed voters are unheard than pods are silent. It needs no agreed list, which they may prevent. */
export function hasVotersWithoutPod({ answers, pods }: Pick<Evidence, 'answers'> & { pods: readonly unknown[] }) {
  const statuses = [...(answers?.values() ?? [])].filter((answer) => answer.kind === 'status');
  const heard = new Set(statuses.map(({ id }) => id));
  const lists = statuses.map(({ memberList }) => memberList).filter((list) => list !== null);
  const counts = lists.map((list) => list.filter(({ id, learner }) => !learner && !heard.has(id)).length);
  return counts.length > 0 && Math.min(...counts) > pods.length - statuses.length;
}

/** Advises on voters without a pod: their StatefulSet is stuck, they run elsewhere, or a tool removes etcd pod by pod. */
export function listElsewhereAdvice(evidence: Evidence): readonly Advice[] {
  const missingPods = findMissingPodsAdvice(evidence);
  if (missingPods !== undefined) return [missingPods];
  const [guard] = evidence.guards;
  if (guard === undefined || guard.membersRunOnNodes || guard.suspended || !hasVotersWithoutPod(evidence)) return [];
  // A pod that was just deleted is likely to come back, and suspending the EtcdGuard meanwhile would cost the quorum.
  if (guard.wasJustHealthy) return [];
  const text = `${MAY_RUN_ELSEWHERE}. If they do, or if etcd is being removed, suspend the EtcdGuard`;
  return [buildSuspendWithWarning(text, guard)];
}

/** Advises on members that may be healthy, but out of etcd-guard's reach, if anything suggests that. */
export function findOutOfReachAdvice(evidence: Evidence): Advice | undefined {
  const [guard] = evidence.guards;
  // A review that gets as far as a proof has reached enough members.
  if (guard === undefined || evidence.obstacle !== null || evidence.proof !== null) return undefined;
  const causes = evidence.pods.map(({ name }) => findCause(evidence.answers?.get(name)));
  const isCutOff = causes.every(Boolean) && causes.some(isTimeout);
  if (!isCutOff || !isInForce(guard) || guard.podsFrom === 'addresses')
    return [...listProxyAdvice(evidence), ...listElsewhereAdvice(evidence)][0];
  const text = `etcd has answered before, so if its pods run, check the network first, such as a new NetworkPolicy (${NETWORK_POLICY_LINK})`;
  return findMissingPodsAdvice(evidence) ?? [text, `kubectl get pods,networkpolicies -n ${guard.namespace}`];
}
