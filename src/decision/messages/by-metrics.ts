// The parts of denials that differ if etcd-guard asks etcd by its metrics.

import type { Advice, DenialParts } from '../../text/denial.ts';
import { areMetricsSilent } from '../metrics-silence.ts';
import type { Evidence } from '../situation.ts';
import { MESH_LINK } from './proxy.ts';
import { formatRepairLink } from './repair-page.ts';

export const CREDENTIALS_LINK = 'docs/protect/auto-protect.md#with-and-without-credentials';

/** Adds when a denial ends that silent metrics have caused. Returns any other denial unchanged. */
export function withEndOfSilence<Denial extends DenialParts>(denial: Denial, evidence: Evidence): Denial {
  const { guards, answers, pods, obstacle } = evidence;
  const remainingMs = guards[0]?.remainingSilenceMs;
  if (remainingMs === undefined || answers === null || obstacle !== null) return denial;
  if (!areMetricsSilent(answers, pods)) return denial;
  const text = `or retry in ${Math.max(1, Math.ceil(remainingMs / 1000))} s: once the metrics have not answered for two minutes, etcd-guard stops checking these pods, and allows this even if etcd needs them`;
  return { ...denial, next: [...denial.next, [text]] };
}

/** Advises on a cluster none of whose members' metrics answer. That says nothing about etcd itself. */
export function buildSilentMetricsAdvice(namespace: string): Advice {
  return [
    `check etcd's pods, and whether a NetworkPolicy or a service mesh (${MESH_LINK}) keeps etcd-guard from their metrics`,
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
