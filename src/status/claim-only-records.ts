import { API_TIMEOUT_MS, onApiError } from '../kubernetes/api/api.ts';
import { claimsIn } from '../kubernetes/api/resources.ts';
import { isAutoMade } from '../kubernetes/guards/auto-made.ts';
import type { ClusterSnapshot } from '../kubernetes/guards/cluster-reader.ts';
import {
  parseClaimOnlyRecords,
  type ClaimOnlyRecords,
  type StoredRecords,
} from '../kubernetes/guards/volume-records.ts';
import { getClaimNames, listCertainClaims } from '../kubernetes/members/claims.ts';
import { findCondition, getMemberPort, type LivePod } from '../kubernetes/members/live-pod.ts';

/**
 * Returns the records of claims whose members have never answered, without the mark `spare`. A record stays until its
 * claim is known to be deleted. Only an auto-made guard adds any, and only until it sees a quorum, or while it asks by
 * metrics. A user's guard may be part of a chart, whose uninstallation would then no longer finish.
 */
export async function readClaimOnlyRecords(
  { object, guard, livePods, api, access }: ClusterSnapshot,
  hasQuorumNow: boolean,
): Promise<ClaimOnlyRecords> {
  const readClaim = (name: string) =>
    api.get(claimsIn(guard.namespace), name, API_TIMEOUT_MS).catch(onApiError('unreadable' as const));
  const kept = Object.entries(withoutSpareMarks(parseClaimOnlyRecords(object))).map(async ([uid, record]) => {
    const claim = await readClaim(record.claim);
    return claim === 'unreadable' || claim?.metadata.uid === uid ? [[uid, record] as const] : [];
  });
  const addsRecords = isAutoMade(object.metadata) && (access === 'metrics' || !(guard.hasSeenQuorum || hasQuorumNow));
  const added = (addsRecords ? livePods.filter(isReady) : []).flatMap((pod) =>
    listCertainClaims(pod, getMemberPort(guard.spec, pod)).map(async (name) => {
      const claim = await readClaim(name);
      if (claim === null || claim === 'unreadable') return [];
      return [[claim.metadata.uid, { pod: pod.name, claim: name }] as const];
    }),
  );
  return Object.fromEntries((await Promise.all([...kept, ...added])).flat());
}

/**
 * Marks each claim-only record whose claim no Ready pod uses, if most pods are Ready on claims that stay, and those are
 * most of the recorded claims. The pods alone are not enough: after a scale-down from three to one, all are Ready.
 */
export function withSpareMarks(
  records: StoredRecords,
  { guard, livePods, dataAtRiskByPod }: ClusterSnapshot,
): StoredRecords {
  const listClaims = (pods: readonly LivePod[]) =>
    new Set(pods.flatMap((pod) => getClaimNames(pod, getMemberPort(guard.spec, pod))));
  const readyPods = livePods.filter(isReady);
  const stayingPods = readyPods.filter(({ name, terminating }) => !terminating && !dataAtRiskByPod.has(name));
  const recordedClaims = new Set(Object.values(records).flatMap(({ claim }) => claim ?? []));
  const stayingClaims = [...listClaims(stayingPods)].filter((claim) => recordedClaims.has(claim));
  if (2 * stayingPods.length <= livePods.length || 2 * stayingClaims.length <= recordedClaims.size) return records;
  const usedClaims = listClaims(readyPods);
  return Object.fromEntries(
    Object.entries(records).map(([uid, record]) => [
      uid,
      record.member === undefined && !usedClaims.has(record.claim) ? { ...record, spare: true } : record,
    ]),
  );
}

export function withoutSpareMarks(records: ClaimOnlyRecords): ClaimOnlyRecords {
  return Object.fromEntries(Object.entries(records).map(([uid, { pod, claim }]) => [uid, { pod, claim }]));
}

function isReady(pod: LivePod): boolean {
  return findCondition(pod, 'Ready')?.status === 'True';
}
