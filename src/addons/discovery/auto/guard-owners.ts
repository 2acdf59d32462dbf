import type { KubernetesObject } from '../../../kubernetes/api/api.ts';
import { isClaimOwner } from '../../../kubernetes/guards/auto-made.ts';
import { listRecordedClaims } from '../../../kubernetes/guards/deletion-protection.ts';
import type { OwnerReference } from '../../../objects/metadata.ts';

/**
 * Returns the owners that an auto-made guard should have: `workload` (its StatefulSet or the operator's object) and its
 * recorded claims. The garbage collector then deletes the guard with the last of them. If `workload` is null, the guard
 * keeps the one that it has.
 */
export function listWantedOwners(
  guard: KubernetesObject,
  workload: OwnerReference | null,
): readonly OwnerReference[] {
  const current = guard.metadata.ownerReferences ?? [];
  const workloads =
    workload === null || current.some(({ uid }) => uid === workload.uid)
      ? current.filter((owner) => !isClaimOwner(owner))
      : [toOwnerReference(workload)];
  const claims = listRecordedClaims(guard).map(({ name, uid }) => ({
    apiVersion: 'v1',
    kind: 'PersistentVolumeClaim',
    name,
    uid,
  }));
  return [...workloads, ...claims];
}

/** True if the guard has exactly these owners. */
export function hasOwners({ metadata }: KubernetesObject, owners: readonly OwnerReference[]) {
  const uids = new Set((metadata.ownerReferences ?? []).map(({ uid }) => uid));
  return uids.size === owners.length && owners.every(({ uid }) => uids.has(uid));
}

/** Omits blockOwnerDeletion, which OpenShift rejects unless the caller may update the owner. */
export function toOwnerReference({ apiVersion, kind, name, uid }: OwnerReference): OwnerReference {
  return { apiVersion, kind, name, uid };
}
