import { isInForce } from '../decision/etcd-access.ts';
import { formatAdmitStep, getAskedPort, listBlockedPods } from '../decision/messages/network-policy.ts';
import type { ResolvedGuard } from '../kubernetes/guards/cluster-reader.ts';
import { formatNames } from '../text/names.ts';
import type { NewEvent } from '../webhook/admission/events.ts';
import { toGuardReference } from '../webhook/admission/guard-source.ts';
import type { RoundResult } from './cluster-status.ts';

/** One round may time out by chance, and a pod stays Ready for a moment after its member has stopped. */
const REPORT_AFTER_MS = 10_000;

/**
 * Builds the Event for Ready pods that etcd-guard can no longer reach, so that users learn of it before a drain is
 * denied. Returns null for any other state.
 */
export function findUnreachablePortEvent(
  { cluster, storedStatus }: ResolvedGuard,
  { answers }: RoundResult,
  nowMs: number,
): NewEvent | null {
  const { guard, pods } = cluster;
  // Such a guard denies nothing, and its status says why.
  if (guard.suspended === true || !isInForce(guard)) return null;
  const condition = storedStatus.conditions?.find(({ type, status }) => type === 'Reachable' && status === 'False');
  if (condition === undefined || nowMs - Date.parse(condition.lastTransitionTime) < REPORT_AFTER_MS) return null;
  const blocked = listBlockedPods({ guards: [guard], pods, answers });
  const [pod] = blocked;
  if (pod === undefined) return null;
  return {
    involvedObjects: [toGuardReference(cluster)],
    type: 'Warning',
    reason: 'PortUnreachable',
    action: 'Discovered',
    message: `etcd-guard can't reach port ${getAskedPort(pod)} of the Ready pods ${formatNames(blocked.map(({ name }) => name))}, so it can't check drains and rollouts. Next: ${formatAdmitStep(pod)}`,
  };
}
