import { isInForce, usesMetrics } from '../decision/etcd-access.ts';
import { API_TIMEOUT_MS, onApiError } from '../kubernetes/api/api.ts';
import { claimsIn } from '../kubernetes/api/resources.ts';
import { isAutoMade } from '../kubernetes/guards/auto-made.ts';
import type { ClusterSnapshot } from '../kubernetes/guards/cluster-reader.ts';
import { parseClaimOnlyRecords, type ClaimOnlyRecords } from '../kubernetes/guards/volume-records.ts';
import { listCertainClaims } from '../kubernetes/members/claims.ts';
import { areMostReady, getMemberPort, isReady, type LivePod } from '../kubernetes/members/live-pod.ts';

/**
 * Returns the records of claims whose members have never answered, without the mark `spare`. A record stays until its
 * claim is known to be deleted.
 */
export async function readClaimOnlyRecords(
  snapshot: ClusterSnapshot,
  hasQuorumNow: boolean,
): Promise<ClaimOnlyRecords> {
  const { object, guard, livePods, api } = snapshot;
  const readClaim = (name: string) =>
    api.get(claimsIn(guard.namespace), name, API_TIMEOUT_MS).catch(onApiError('unreadable' as const));
  const kept = Object.entries(withoutSpareMarks(parseClaimOnlyRecords(object))).map(async ([uid, record]) => {
    const claim = await readClaim(record.claim);
    return claim === 'unreadable' || claim?.metadata.uid === uid ? [[uid, record] as const] : [];
  });
  const added = (addsRecords(snapshot, hasQuorumNow) ? listPodsToRecord(livePods) : []).flatMap((pod) =>
    listCertainClaims(pod, getMemberPort(guard.spec, pod)).map(async (name) => {
      const claim = await readClaim(name);
      if (claim === null || claim === 'unreadable') return [];
      // A claim that has never had a volume has no data.
      if (claim.status?.phase === 'Pending' && !isReady(pod)) return [];
      return [[claim.metadata.uid, { pod: pod.name, claim: name }] as const];
    }),
  );
  return Object.fromEntries((await Promise.all([...kept, ...added])).flat());
}

/**
 * A guard adds records until it sees a quorum, and while it asks by metrics. A user's guard adds them only to those
 * that it has inherited from auto-protect: it may be part of a chart, whose uninstallation would no longer finish.
 */
function addsRecords(snapshot: ClusterSnapshot, hasQuorumNow: boolean): boolean {
  const { object } = snapshot;
  const mayHaveRecords = isAutoMade(object.metadata) || Object.keys(parseClaimOnlyRecords(object)).length > 0;
  return mayHaveRecords && (usesMetrics(snapshot) || !(isInForce(snapshot) || hasQuorumNow));
}

/** Once most pods are Ready, the cluster has started, and a pod that is down may have data too. */
function listPodsToRecord(pods: readonly LivePod[]): readonly LivePod[] {
  return areMostReady(pods) ? pods : pods.filter(isReady);
}

export function withoutSpareMarks(records: ClaimOnlyRecords): ClaimOnlyRecords {
  return Object.fromEntries(Object.entries(records).map(([uid, { pod, claim }]) => [uid, { pod, claim }]));
}
