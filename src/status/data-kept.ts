import type { PodFacts } from '../decision/situation.ts';
import { formatGuardCommand } from '../decision/messages/guard-command.ts';
import { formatNames } from '../decision/messages/format.ts';
import { buildFalseCondition, type ConditionState } from '../kubernetes/api/metav1.ts';

/**
 * Returns the DataKept=False condition if any member would lose its data with its pod, and null
 * otherwise.
 */
export function buildDataKeptCondition(pods: readonly Pick<PodFacts, 'name' | 'dataAtRisk'>[]): ConditionState | null {
  const affectedPods = pods.flatMap(({ name, dataAtRisk }) =>
    dataAtRisk === undefined ? [] : `${name} (${dataAtRisk})`,
  );
  if (affectedPods.length === 0) return null;
  const message = `these pods lose their data when they end: ${formatNames(affectedPods)}. Save a snapshot, then replace them one by one: ${formatGuardCommand('explain ClaimTerminating')}`;
  return buildFalseCondition('ClaimTerminating', message);
}
