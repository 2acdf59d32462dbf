import type { Answer } from '../decision/situation.ts';
import { isNamedAfter } from '../decision/ordinals.ts';
import type { ClusterSnapshot } from '../kubernetes/guards/cluster-reader.ts';
import type { StoredRecords } from '../kubernetes/guards/volume-records.ts';
import { bootstrapSeveralClusters } from '../kubernetes/members/bootstrap.ts';
import { getClaimNames } from '../kubernetes/members/claims.ts';
import { getMemberPort, isReady, type LivePod } from '../kubernetes/members/live-pod.ts';
import { findMember } from '../kubernetes/members/member.ts';

/**
 * Marks each claim-only record whose claim no Ready pod uses, if most pods are Ready on claims that stay, and those are
 * most of the recorded claims. The pods alone are not enough: after a scale-down from three to one, all are Ready.
 * The rule is in docs/dev/decision.md#pvcs-whose-member-has-never-answered.
 */
export function withSpareMarks(
  records: StoredRecords,
  { guard, livePods, dataAtRiskByPod }: ClusterSnapshot,
  answers: ReadonlyMap<string, Answer>,
): StoredRecords {
  const listClaims = (pods: readonly LivePod[]) =>
    new Set(pods.flatMap((pod) => getClaimNames(pod, getMemberPort(guard.spec, pod))));
  const readyPods = livePods.filter(isReady);
  const stayingPods = readyPods.filter(({ name, terminating }) => !terminating && !dataAtRiskByPod.has(name));
  const recordedClaims = new Set(Object.values(records).flatMap(({ claim }) => claim ?? []));
  const hasCopies = (pod: string): boolean => {
    const copies = stayingPods.filter((other) => !isInAnotherStatefulSet(other, pod));
    const claims = [...listClaims(copies)].filter((claim) => recordedClaims.has(claim));
    return 2 * copies.length > livePods.length && 2 * claims.length > recordedClaims.size;
  };
  const usedClaims = listClaims(readyPods);
  const spare = Object.entries(records).flatMap(([uid, record]) =>
    record.member === undefined && !usedClaims.has(record.claim) && hasCopies(record.pod)
      ? [[uid, { ...record, spare: true }] as const]
      : [],
  );
  if (spare.length === 0 || showSeveralClusters(livePods, answers)) return records;
  return { ...records, ...Object.fromEntries(spare) };
}

/** The recorded pod may be gone, so only its name shows its StatefulSet. */
function isInAnotherStatefulSet({ owner }: LivePod, recordedPod: string): boolean {
  return owner?.kind === 'StatefulSet' && !isNamedAfter(recordedPod, owner.name);
}

/** Members that were started without peers all have the same id, so this counts the pods that lead. */
function showSeveralClusters(pods: readonly LivePod[], answers: ReadonlyMap<string, Answer>): boolean {
  const leaders = [...answers.values()].filter((answer) => answer.kind === 'status' && answer.leader === answer.id);
  const members = pods.flatMap(({ object }) => (object && findMember(object, new Map())) ?? []);
  return leaders.length > 1 || bootstrapSeveralClusters(members);
}
