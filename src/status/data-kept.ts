import type { ClusterView } from '../decision/cluster-view.ts';
import type { Guard, PodFacts } from '../decision/situation.ts';
import { formatGuardCommand } from '../decision/messages/guard-command.ts';
import { findReplaceAdvice } from '../decision/messages/replace-command.ts';
import { formatNames } from '../decision/messages/format.ts';
import { buildFalseCondition, type ConditionState } from '../kubernetes/api/metav1.ts';

interface Cluster {
  readonly guard?: Guard;
  readonly pods?: readonly Pick<PodFacts, 'name' | 'dataAtRisk' | 'setup'>[];
  readonly view?: ClusterView;
}

/**
 * Returns the DataKept=False condition if any member would lose its data with its pod, and null
 * otherwise. A replacement deletes the PVC of the member that it has removed, so that pod does not count.
 */
export function buildDataKeptCondition(
  { guard, pods = [], view }: Cluster,
  isReplacing = false,
): ConditionState | null {
  const isRemoved = (pod: string): boolean =>
    view?.memberListState === 'agreed' && view.candidateMemberIds(pod).every((id) => id === null);
  const affected = pods.filter(({ name, dataAtRisk }) => dataAtRisk !== undefined && !(isReplacing && isRemoved(name)));
  if (affected.length === 0) return null;
  const names = formatNames(affected.map(({ name, dataAtRisk }) => `${name} (${dataAtRisk})`));
  const context = { situation: { guards: guard ? [guard] : [], pods }, view: view ?? null };
  const advice = findReplaceAdvice('Replace them one by one', affected[0]?.name, context);
  const step =
    advice === null
      ? `Save a snapshot, then replace them one by one: ${formatGuardCommand('explain ClaimTerminating')}`
      : `${advice[0]}: \`${advice[1]}\``;
  return buildFalseCondition('ClaimTerminating', `these pods lose their data when they end: ${names}. ${step}`);
}
