import type { ClusterView } from '../decision/cluster-view.ts';
import type { Guard, PodFacts } from '../decision/situation.ts';
import { formatGuardCommand } from '../decision/messages/guard-command.ts';
import { findReplaceAdvice } from '../decision/messages/replace-command.ts';
import { formatNames } from '../decision/messages/format.ts';
import { buildFalseCondition, buildUnknownCondition, type ConditionState } from '../kubernetes/api/metav1.ts';

interface Cluster {
  readonly guard?: Guard;
  readonly pods?: readonly Pick<PodFacts, 'name' | 'dataAtRisk' | 'isClaimUnread' | 'setup'>[];
  readonly view?: ClusterView;
}

/**
 * Returns the condition DataKept: False if any member would lose its data with its pod, Unknown if a PVC can't be read,
 * and null otherwise. A replacement deletes the PVC of the member that it has removed, so that pod does not count.
 */
export function buildDataKeptCondition(
  { guard, pods = [], view }: Cluster,
  isReplacing = false,
): ConditionState | null {
  const isRemoved = (pod: string): boolean =>
    view?.memberListState === 'agreed' && view.candidateMemberIds(pod).every((id) => id === null);
  const atRisk = pods.filter(({ name, dataAtRisk }) => dataAtRisk !== undefined && !(isReplacing && isRemoved(name)));
  if (atRisk.length === 0) return null;
  const affected = atRisk.filter(({ isClaimUnread }) => isClaimUnread !== true);
  if (affected.length === 0) {
    const unread = formatNames(atRisk.map(({ name }) => name));
    const message = `etcd-guard can't read the PVCs of ${unread}, so it doesn't count these members when it checks a deletion. See what to check: ${formatGuardCommand('explain ClaimNotRead')}`;
    return buildUnknownCondition('ClaimNotRead', message);
  }
  const names = formatNames(affected.map(({ name, dataAtRisk }) => `${name} (${dataAtRisk})`));
  const context = { situation: { guards: guard ? [guard] : [], pods }, view: view ?? null };
  const advice = findReplaceAdvice('Replace them one by one', affected[0]?.name, context);
  const step =
    advice === null
      ? `Save a snapshot, then replace them one by one: ${formatGuardCommand('explain ClaimTerminating')}`
      : `${advice[0]}: \`${advice[1]}\``;
  return buildFalseCondition('ClaimTerminating', `these pods lose their data when they end: ${names}. ${step}`);
}
