import { formatRemoveOwnersCommand } from '../decision/messages/deletion-protection.ts';
import { formatNames } from '../decision/messages/format.ts';
import { API_TIMEOUT_MS, type KubernetesObject } from '../kubernetes/api/api.ts';
import { buildFalseCondition, type ConditionState } from '../kubernetes/api/metav1.ts';
import { claimsIn, isStatefulSet, statefulSetsIn } from '../kubernetes/api/resources.ts';
import { isKeptOnlyByClaims } from '../kubernetes/guards/auto-made.ts';
import type { ClusterSnapshot } from '../kubernetes/guards/cluster-reader.ts';
import { listRecordedClaims } from '../kubernetes/guards/deletion-protection.ts';
import { isDeletedWithPods } from '../kubernetes/members/stateful-set.ts';
import type { OwnerReference } from '../objects/metadata.ts';

type Snapshot = Pick<ClusterSnapshot, 'object' | 'guard' | 'api' | 'livePods'>;

/**
 * Returns the DataKept=False condition if the owners of recorded claims are deleted. Returns null otherwise, and while
 * a claim is terminating, which is worse and has other advice. Rejects with an ApiError.
 */
export async function readDeletedOwnerCondition(snapshot: Snapshot): Promise<ConditionState | null> {
  const { object, guard, api } = snapshot;
  const reads = listRecordedClaims(object).map(async ({ name, uid }) => {
    const claim = await api.get(claimsIn(guard.namespace), name, API_TIMEOUT_MS);
    return claim?.metadata.uid === uid ? [claim] : [];
  });
  const claims = (await Promise.all(reads)).flat();
  if (claims.some(({ metadata }) => metadata.deletionTimestamp !== undefined)) return null;
  const checks = claims.map(async (claim) =>
    (await areAllOwnersDeleted(claim, snapshot)) ? [claim.metadata.name] : [],
  );
  const names = (await Promise.all(checks)).flat();
  if (names.length === 0) return null;
  const message = `the owner of ${formatNames(names)} is deleted, and the garbage collector keeps trying to delete these PVCs. To keep them, and let the owner's deletion finish, remove their owner references: \`${formatRemoveOwnersCommand(guard.namespace, names)}\``;
  return buildFalseCondition('ClaimOwnerDeleted', message);
}

async function areAllOwnersDeleted({ metadata }: KubernetesObject, snapshot: Snapshot) {
  const owners = metadata.ownerReferences ?? [];
  const states = await Promise.all(owners.map((owner) => isDeleted(owner, snapshot)));
  return owners.length > 0 && states.every(Boolean);
}

async function isDeleted(owner: OwnerReference, { object, guard, api, livePods }: Snapshot) {
  if (isStatefulSet(owner)) {
    const set = await api.get(statefulSetsIn(guard.namespace), owner.name, API_TIMEOUT_MS);
    return set?.metadata.uid !== owner.uid || isDeletedWithPods(set);
  }
  // With `whenScaled: Delete` a claim is given to its last pod.
  if (owner.kind === 'Pod') return !livePods.some(({ uid }) => uid === owner.uid);
  // etcd-guard may not read an operator's objects, so the owners of the guard have to tell.
  const isReplaced = (object.metadata.ownerReferences ?? []).some(
    ({ kind, name, uid }) => kind === owner.kind && name === owner.name && uid !== owner.uid,
  );
  return isReplaced || isKeptOnlyByClaims(object);
}
