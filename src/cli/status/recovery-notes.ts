import { describeMissingPods } from '../../decision/messages/missing-pods.ts';
import { API_TIMEOUT_MS } from '../../kubernetes/api/api.ts';
import type { DisplayedStatus } from '../../status/cluster-status.ts';
import type { GuardSnapshot } from '../../status/observation.ts';
import { toSentence } from '../../text/sentence.ts';

/** Returns notes on what keeps etcd from recovering or, while etcd is healthy, on what would. */
export async function readRecoveryNotes(
  { cluster, leftovers, readDirectoryNotes }: GuardSnapshot,
  { conditions = [] }: DisplayedStatus,
): Promise<readonly string[]> {
  if (conditions.some(({ reason }) => reason === 'NoAgreedMemberList')) {
    const sets = (await cluster.readStatefulSets?.(API_TIMEOUT_MS)) ?? [];
    const missingPods = describeMissingPods(sets, cluster.pods);
    return missingPods === null ? [] : [toSentence(missingPods)];
  }
  // The advice of these notes starts a rollout.
  if (leftovers?.conditions.ReplacementFinished) return [];
  const isHealthy = conditions.some(({ type, status }) => type === 'Healthy' && status === 'True');
  return isHealthy && readDirectoryNotes ? readDirectoryNotes() : [];
}
