// The parts of denials that differ if etcd-guard asks etcd by its metrics.

import type { Advice, DenialParts } from '../../text/denial.ts';
import { usesMetrics } from '../etcd-access.ts';
import { UNNAMED_LEADER } from '../member-id.ts';
import { areMetricsSilent } from '../metrics-silence.ts';
import { hasTooFewVoters, type MessageContext } from '../rule-context.ts';
import type { Evidence } from '../situation.ts';
import { formatSilentPodsSuffix } from './format.ts';
import { NETWORK_POLICY_LINK } from './network-policy.ts';
import { MESH_LINK } from './proxy.ts';
import { formatRepairLink } from './repair-page.ts';

export const CREDENTIALS_LINK = 'docs/protect/auto-protect.md#with-and-without-credentials';

/** Corrects the advice of a denial that silent metrics have caused. Returns any other denial unchanged. */
export function withSilenceAdvice<Denial extends DenialParts>(denial: Denial, context: MessageContext): Denial {
  const { guard, situation } = context;
  const { answers, pods, obstacle } = situation;
  if (guard === null || !usesMetrics(guard) || answers === null || obstacle !== null) return denial;
  if (!areMetricsSilent(answers, pods)) return denial;
  // If any member answers, it is connected to a silent one. So that one works, and needs no repair.
  const areMembersWorking = [...answers.values()].some(({ kind }) => kind === 'status');
  const next = areMembersWorking && lacksAnswers(context) ? [buildSilentMetricsAdvice(guard.namespace)] : denial.next;
  const { remainingSilenceMs } = guard;
  return { ...denial, next: remainingSilenceMs === undefined ? next : [...next, buildRetryAdvice(remainingSilenceMs)] };
}

/** True if the members that answer are too few for the deletion. Otherwise the denial has another cause. */
function lacksAnswers(context: MessageContext): boolean {
  return context.view?.leader.kind !== 'confirmed' || hasTooFewVoters(context);
}

function buildRetryAdvice(remainingMs: number): Advice {
  return [
    `or retry in ${Math.max(1, Math.ceil(remainingMs / 1000))} s: once the metrics have not answered for two minutes, etcd-guard stops checking these pods, and allows this even if etcd needs them`,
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

/** Advises on metrics that don't answer. That says nothing about etcd itself. */
export function buildSilentMetricsAdvice(namespace: string): Advice {
  return [
    `check etcd's pods, and whether a NetworkPolicy (${NETWORK_POLICY_LINK}) or a service mesh (${MESH_LINK}) keeps etcd-guard from their metrics`,
    `kubectl get pods,networkpolicies -n ${namespace}`,
  ];
}

/** Advises on members that all fail /health, which is the only sign of an alarm. Returns null for any other proof. */
export function findAlarmAdvice({ proof }: Pick<Evidence, 'proof'>): Advice | null {
  const causes = [...(proof?.values() ?? [])].map(({ cause }) => cause?.kind);
  if (causes.length === 0 || causes.some((kind) => kind !== 'HealthCheckFailed')) return null;
  return [
    `each member fails /health, as with a CORRUPT alarm, which etcd-guard can't see without credentials. List the alarms, and repair the cause: see ${formatRepairLink('an-alarm-is-raised')}`,
  ];
}
