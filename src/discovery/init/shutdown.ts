import { formatSuspendCommand } from '../../decision/messages/guard-command.ts';
import { getClaimNames } from '../../kubernetes/members/claims.ts';
import { getDataRetention } from '../../kubernetes/members/data-retention.ts';
import type { Member } from '../../kubernetes/members/member.ts';
import type { StatefulSet } from '../../objects/kinds.ts';
import { findManagingTool } from '../../objects/managing-tool.ts';
import { CLIENT_PORT, findClientUrl } from '../client-url.ts';
import type { DiscoveredCluster } from '../clusters.ts';
import { findController, isOwnedByOperator } from '../operators.ts';

/**
 * Decides whether the guard gets `policy.shutdown: Allow`, with a note for the user. Returns null if no tool or
 * operator manages the etcd. Without `shutdown: Allow`, deleting the StatefulSet is denied. A tool's uninstall then
 * stops halfway, after it has deleted the etcd's Service.
 */
export function proposeShutdown(
  { name, namespace, members }: DiscoveredCluster,
  statefulSets: readonly StatefulSet[],
): { readonly isAllowed: boolean; readonly note: string } | null {
  const suspendCommand = formatSuspendCommand({ name, namespace });
  if (isOwnedByOperator(members[0].object)) {
    const note = `an operator creates its pods: that operator is warned, not denied (shutdown: Allow); otherwise it could never pause this etcd. Deletions by the garbage collector are denied, so before you delete this etcd, run: ${suspendCommand}`;
    return { isAllowed: true, note };
  }
  const [tool] = statefulSets.flatMap((statefulSet) => findTool(statefulSet) ?? []);
  if (tool === undefined) return null;
  if (members.every((member) => statefulSets.some((set) => keepsData(set, member)))) {
    const note = `${tool} manages its StatefulSet, and its data outlives the StatefulSet: deleting it or scaling it to 0 is allowed with a warning (shutdown: Allow); otherwise an uninstall would stop halfway`;
    return { isAllowed: true, note };
  }
  const note = `${tool} manages its StatefulSet, and its data may be deleted with it: an uninstall would be denied halfway. Before you uninstall, run: ${suspendCommand}`;
  return { isAllowed: false, note };
}

/** Returns the tool or controller that manages the StatefulSet, such as `Helm`, or null if none is found. */
function findTool(statefulSet: StatefulSet): string | null {
  const owner = findController(statefulSet);
  if (owner !== null) return `${owner.kind} ${owner.name}`;
  const tool = findManagingTool(statefulSet.metadata);
  return tool ?? statefulSet.metadata?.labels?.['app.kubernetes.io/managed-by'] ?? null;
}

/**
 * True if the member's data survives when this StatefulSet is deleted or scaled to 0. False for a claim that is not
 * from the StatefulSet's `volumeClaimTemplates`: a tool such as Helm might have created that claim, and would then
 * delete it too.
 */
function keepsData(statefulSet: StatefulSet, member: Member): boolean {
  const { pod } = member;
  if (pod.owner?.name !== statefulSet.metadata?.name || deletesClaims(statefulSet)) return false;
  const port = findClientUrl(member)?.port ?? CLIENT_PORT;
  const templates = statefulSet.spec?.volumeClaimTemplates ?? [];
  const templateClaims = new Set(templates.map(({ metadata }) => `${metadata?.name}-${pod.name}`));
  return (
    getDataRetention(pod, port).kind === 'retained' &&
    getClaimNames(pod, port).every((claim) => templateClaims.has(claim))
  );
}

function deletesClaims({ spec }: StatefulSet): boolean {
  const { whenDeleted, whenScaled } = spec?.persistentVolumeClaimRetentionPolicy ?? {};
  return whenDeleted === 'Delete' || whenScaled === 'Delete';
}
