// The parts of denials that differ if etcd-guard asks etcd by its metrics.

import type { Advice, DenialParts } from '../../text/denial.ts';
import { UNNAMED_LEADER } from '../member-id.ts';
import { areMetricsSilent } from '../metrics-silence.ts';
import { hasTooFewVoters, isAskedByMetrics, losesVolume, type MessageContext } from '../rule-context.ts';
import type { Evidence, PodFacts } from '../situation.ts';
import { formatGuardName, formatNames, formatSilentPodsSuffix } from './format.ts';
import { NETWORK_POLICY_LINK } from './network-policy.ts';
import { MESH_LINK } from './proxy.ts';
import { formatRepairLink } from './repair-page.ts';

export const CREDENTIALS_LINK = 'docs/protect/auto-protect.md#with-and-without-credentials';
const BLOCKED_METRICS_LINK = 'docs/protect/auto-protect.md#if-the-metrics-stop-answering';

/** Metrics that don't answer look the same for both causes. */
export const SILENCE_CAUSES = `Either etcd is down or hangs, or a NetworkPolicy (${NETWORK_POLICY_LINK}) or a service mesh (${MESH_LINK}) blocks etcd-guard`;

/** Corrects the advice of a denial that missing metrics have caused. Returns any other denial unchanged. */
export function withSilenceAdvice(
  denial: DenialParts,
  context: MessageContext,
): DenialParts & { offersOverride?: boolean } {
  const { answers, pods, obstacle } = context.situation;
  if (!isAskedByMetrics(context) || answers === null || obstacle !== null || !lacksAnswers(context)) return denial;
  const listenerAdvice = findListenerAdvice(pods);
  if (listenerAdvice !== null) return { ...denial, next: [listenerAdvice], offersOverride: true };
  if (!areMetricsSilent(answers, pods)) return denial;
  // If any member answers, it is connected to a silent one. So that one runs, and may need no repair.
  const isAnyAnswering = [...answers.values()].some(({ kind }) => kind === 'status');
  const next = isAnyAnswering ? [buildSilentMetricsAdvice(context.situation.target.namespace)] : denial.next;
  return { ...denial, next: [...next, ...listLastingAdvice(context)], offersOverride: true };
}

/** True if the members that answer are too few for the deletion. Otherwise the denial has another cause. */
function lacksAnswers(context: MessageContext): boolean {
  return context.view?.leader.kind !== 'confirmed' || hasTooFewVoters(context);
}

/** Advises on new pods without a listener. They don't end the use of the metrics until they are known as members. */
function findListenerAdvice(pods: readonly PodFacts[]): Advice | null {
  const names = pods.flatMap(({ name, lacksMetricsListener }) => (lacksMetricsListener ? name : []));
  if (names.length === 0) return null;
  return [
    `etcd-guard can't check ${formatNames(names)}, whose spec shows no metrics over plain HTTP. Let all of etcd's pods serve them, or give etcd-guard the credentials: see ${CREDENTIALS_LINK}`,
  ];
}

/**
 * Names the way out for a port that stays blocked, if it would allow this deletion. It has no command, because an outage
 * of pods without a readiness probe looks the same.
 */
function listLastingAdvice(context: MessageContext): readonly Advice[] {
  const { answers, pods, target } = context.situation;
  const mayBeBlocked = pods.some(({ name, ready }) => ready && answers?.get(name)?.kind !== 'status');
  const isUnverifiable = context.view?.leader.kind !== 'confirmed' && context.view?.leader.kind !== 'leaderless';
  if (!mayBeBlocked || !isUnverifiable || losesVolume(context)) return [];
  const data = target.data.kind === 'retained' ? '' : ', and so is the data in the pods';
  return [
    [
      `only if etcd is healthy and you can't unblock the port, set policy.unknown: Allow in EtcdGuard ${formatGuardName(context)} (${BLOCKED_METRICS_LINK}). The PVCs stay protected. While etcd can't be checked, the leader and the quorum are then unprotected${data}`,
    ],
  ];
}

/** Returns the doubt if members have a leader, and none or several of those that answer claim to be it. */
export function describeUnnamedLeader(context: MessageContext): string | null {
  const { view, situation } = context;
  if (view?.leader.kind === 'confirmed' || view?.memberListState === 'conflicting') return null;
  const isUnnamed = [...(situation.answers?.values() ?? [])].some(
    (answer) => answer.kind === 'status' && answer.leader === UNNAMED_LEADER,
  );
  return isUnnamed
    ? `its members have a leader, but the metrics don't show which one${formatSilentPodsSuffix(context)}`
    : null;
}

/** Advises on metrics that don't answer. */
export function buildSilentMetricsAdvice(namespace: string): Advice {
  return [`find the cause. ${SILENCE_CAUSES}`, `kubectl get pods,networkpolicies -n ${namespace}`];
}

/** Advises on members that all fail /health, which is the only sign of an alarm. Returns null for any other proof. */
export function findAlarmAdvice({ proof }: Pick<Evidence, 'proof'>): Advice | null {
  const causes = [...(proof?.values() ?? [])].map(({ cause }) => cause?.kind);
  if (causes.length === 0 || causes.some((kind) => kind !== 'HealthCheckFailed')) return null;
  return [
    `each member fails /health, as with a CORRUPT alarm, which etcd-guard can't see without credentials. List the alarms, and repair the cause: see ${formatRepairLink('an-alarm-is-raised')}`,
  ];
}
