import { onApiError, type ApiGetter, type KubernetesObject } from '../../kubernetes/api/api.ts';
import { claimsIn } from '../../kubernetes/api/resources.ts';
import { isClaimOwner } from '../../kubernetes/guards/auto-made.ts';
import { listRecordedClaims } from '../../kubernetes/guards/deletion-protection.ts';
import { getRawStatus } from '../../kubernetes/guards/guard-resource.ts';
import { parseStoredRecords } from '../../kubernetes/guards/volume-records.ts';
import type { OwnerReference } from '../../objects/metadata.ts';
import { isOwnedBy } from './found-etcd.ts';

/**
 * Returns the owners that an auto-made guard should have: `workload` (its StatefulSet or the operator's object) and its
 * recorded claims. The garbage collector then deletes the guard with the last of them. If `workload` is null, the guard
 * keeps the one that it has.
 */
export function listWantedOwners(guard: KubernetesObject, workload: OwnerReference | null): readonly OwnerReference[] {
  const current = getOwners(guard);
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

/**
 * Returns the guard without the records of deleted claims that don't own it. The garbage collector is ahead of the
 * status. If such a claim were made an owner again, the two would take turns, and each write of the status could
 * conflict.
 */
export async function dropDeletedClaims(
  guard: KubernetesObject,
  api: ApiGetter,
  timeoutMs: number,
): Promise<KubernetesObject> {
  const claims = claimsIn(guard.metadata.namespace ?? '');
  const checks = listRecordedClaims(guard)
    .filter(({ uid }) => !isOwnedBy(guard, uid))
    .map(({ name, uid }) =>
      api.get(claims, name, timeoutMs).then((claim) => (claim?.metadata.uid === uid ? [] : [uid]), onApiError([])),
    );
  const deleted = (await Promise.all(checks)).flat();
  if (deleted.length === 0) return guard;
  const records = Object.entries(parseStoredRecords(guard)).filter(([uid]) => !deleted.includes(uid));
  return { ...guard, status: { ...getRawStatus(guard), volumes: Object.fromEntries(records) } };
}

export function getOwners({ metadata }: KubernetesObject): readonly OwnerReference[] {
  return metadata.ownerReferences ?? [];
}

/** True if the guard has exactly these owners. */
export function hasOwners(guard: KubernetesObject, owners: readonly OwnerReference[]) {
  const uids = new Set(getOwners(guard).map(({ uid }) => uid));
  return uids.size === owners.length && owners.every(({ uid }) => uids.has(uid));
}

/** Omits blockOwnerDeletion, which OpenShift rejects unless the caller may update the owner. */
export function toOwnerReference({ apiVersion, kind, name, uid }: OwnerReference): OwnerReference {
  return { apiVersion, kind, name, uid };
}
