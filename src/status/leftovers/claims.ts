import { usesClient } from '../../decision/etcd-access.ts';
import { isNamedAfter, isOutOfRange } from '../../decision/ordinals.ts';
import type { KubernetesObject } from '../../kubernetes/api/api.ts';
import type { ClusterSnapshot } from '../../kubernetes/guards/cluster-reader.ts';
import { listProtectedClaims } from '../../kubernetes/guards/deletion-protection.ts';
import { parseClaimOnlyRecords } from '../../kubernetes/guards/volume-records.ts';
import { getClaimNames } from '../../kubernetes/members/claims.ts';
import { areMostReady, getMemberPort } from '../../kubernetes/members/live-pod.ts';
import { getFirstOrdinal } from '../../kubernetes/members/stateful-set.ts';
import type { StatefulSet } from '../../objects/kinds.ts';
import { formatNames } from '../../text/names.ts';

const LEFTOVER_CLAIMS_LINK = 'docs/protect/deletion-protection.md#delete-leftover-pvcs';
/** More than an etcd cluster usually has members, and few enough for an Event. */
const MAX_CLAIMS_SHOWN = 9;

/**
 * Returns the names of the protected claims that have no pod and will get none, while most pods are Ready. Only those
 * count for which etcd-guard can't see whether their member was removed. `claims` are those that are not being deleted.
 */
export function findLeftoverClaims(
  { object, guard, livePods, access }: ClusterSnapshot,
  claims: readonly KubernetesObject[],
  sets: readonly StatefulSet[],
): readonly string[] {
  if (!areMostReady(livePods)) return [];
  const usedClaims = new Set(livePods.flatMap((pod) => getClaimNames(pod, getMemberPort(guard.spec, pod))));
  const unanswered = parseClaimOnlyRecords(object);
  return listProtectedClaims(object)
    .filter(({ uid }) => !usesClient({ access }) || uid in unanswered)
    .filter(({ uid }) => claims.some(({ metadata }) => metadata.uid === uid))
    .filter(({ name, pod }) => !usedClaims.has(name) && !sets.some((set) => wantsPod(set, pod)))
    .map(({ name }) => name);
}

function wantsPod(set: StatefulSet, pod: string): boolean {
  const range = {
    name: set.metadata?.name ?? '',
    firstOrdinal: getFirstOrdinal(set),
    replicas: set.spec?.replicas ?? 1,
  };
  return isNamedAfter(pod, range.name) && !isOutOfRange(pod, range);
}

/** The text has no command on purpose: after an accident, the only copy of the data looks just like this. */
export function describeLeftoverClaims(names: readonly string[]): string {
  return `No pod uses these PVCs of etcd: ${formatNames(names, MAX_CLAIMS_SHOWN)}. They still count as members' data, which can block the replacement of a failed member, or a scale-up. After an accident, they may hold the only copy of the data. To check whether you can delete them, see ${LEFTOVER_CLAIMS_LINK}.`;
}
