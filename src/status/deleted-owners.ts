import { formatRemoveOwnersCommand, REMOVAL_PAGE } from '../decision/messages/deletion-protection.ts';
import { formatNames } from '../decision/messages/format.ts';
import { API_TIMEOUT_MS, onApiError, type KubernetesObject } from '../kubernetes/api/api.ts';
import { buildFalseCondition, type ConditionState } from '../kubernetes/api/metav1.ts';
import { claimsIn, isStatefulSet, statefulSetsIn } from '../kubernetes/api/resources.ts';
import type { ClusterSnapshot } from '../kubernetes/guards/cluster-reader.ts';
import { wentWithOperatorObject } from '../kubernetes/guards/deleted-owner.ts';
import { listRecordedClaims } from '../kubernetes/guards/deletion-protection.ts';
import { parseVolumeRecords, type VolumeRecord } from '../kubernetes/guards/volume-records.ts';
import { toCustomResourceOwner } from '../kubernetes/members/custom-owner.ts';
import {
  areDependentsCollected,
  getLifecycle,
  readOwnerLifecycle,
} from '../kubernetes/members/stateful-set-lifecycle.ts';
import type { OwnerReference } from '../objects/metadata.ts';
import { getStatefulSetName } from '../pods/stateful-set-name.ts';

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
  const checks = claims.map(async (claim) => ((await areAllOwnersDeleted(claim, snapshot)) ? [claim.metadata] : []));
  const orphans = (await Promise.all(checks)).flat();
  if (orphans.length === 0) return null;
  const names = orphans.map(({ name }) => name);
  const retries = listRetryCommands(
    guard.namespace,
    orphans.flatMap(({ ownerReferences = [] }) => ownerReferences),
  );
  const waiting = retries.length === 0 ? '' : ' A scale-up waits as long as these PVCs belong to deleted pods.';
  const command = [formatRemoveOwnersCommand(guard.namespace, names), ...retries].join(' && ');
  const message = `the owner of ${formatNames(names)} is deleted, and the garbage collector keeps trying to delete these PVCs.${waiting} To keep them, and let the owner's deletion finish, remove their owner references: \`${command}\`. To delete the data instead, see ${REMOVAL_PAGE}`;
  return buildFalseCondition('ClaimOwnerDeleted', message);
}

/**
 * The StatefulSet controller creates no pod whose PVC belongs to an earlier pod. It doesn't watch PVCs, so it tries
 * again only when the StatefulSet changes.
 */
function listRetryCommands(namespace: string, owners: readonly OwnerReference[]): readonly string[] {
  const sets = new Set(owners.flatMap(({ kind, name }) => (kind === 'Pod' ? (getStatefulSetName(name) ?? []) : [])));
  return [...sets].map(
    (name) => `kubectl annotate statefulset ${name} -n ${namespace} --overwrite etcd-guard.io/retry="$(date +%s)"`,
  );
}

/**
 * Returns the claim's record with those of its owners that are deleted custom resources. The signs of such a deletion
 * vanish when the operator's object is applied again, but the garbage collector keeps trying.
 */
export async function rememberDeletedOwners(uid: string, record: VolumeRecord, snapshot: Snapshot) {
  const { deletedOwners: _stored, ...rest } = record;
  const read = async (name: string) => {
    const claim = await snapshot.api.get(claimsIn(snapshot.guard.namespace), name, API_TIMEOUT_MS);
    const owners = claim?.metadata.uid === uid ? await listDeletedOwners(claim, snapshot) : [];
    return owners.filter((owner) => toCustomResourceOwner(owner) !== null).map((owner) => owner.uid);
  };
  if (record.claim === undefined) return rest;
  const deletedOwners = await read(record.claim).catch(onApiError(getRememberedOwners(uid, snapshot)));
  return deletedOwners.length === 0 ? rest : { ...rest, deletedOwners };
}

function getRememberedOwners(claimUid: string, { object }: Snapshot): string[] {
  return parseVolumeRecords(object)[claimUid]?.deletedOwners ?? [];
}

async function areAllOwnersDeleted(claim: KubernetesObject, snapshot: Snapshot) {
  const deleted = await listDeletedOwners(claim, snapshot);
  return deleted.length > 0 && deleted.length === claim.metadata.ownerReferences?.length;
}

async function listDeletedOwners({ metadata }: KubernetesObject, snapshot: Snapshot) {
  const owners = metadata.ownerReferences ?? [];
  const states = await Promise.all(owners.map((owner) => isDeleted(owner, metadata.uid, snapshot)));
  return owners.filter((_, index) => states[index]);
}

async function isDeleted(owner: OwnerReference, claimUid: string, snapshot: Snapshot) {
  const { object, guard, api, livePods } = snapshot;
  if (isStatefulSet(owner)) {
    // Orphaning needs no advice: the garbage collector removes the owner references by itself.
    return areDependentsCollected(await readOwnerLifecycle(api, guard.namespace, owner, API_TIMEOUT_MS));
  }
  // With `whenScaled: Delete`, a scale-down makes each removed pod the owner of its claim.
  if (owner.kind === 'Pod') return !livePods.some(({ uid }) => uid === owner.uid);
  // etcd-guard has no permission to read an operator's object, so infer its state from the owner references to it.
  const liveOwners = await readOwnersOfWorkloads(snapshot);
  if (liveOwners.some(({ uid }) => uid === owner.uid)) return false;
  const isReplaced = [...(object.metadata.ownerReferences ?? []), ...liveOwners].some(
    ({ kind, name, uid }) => kind === owner.kind && name === owner.name && uid !== owner.uid,
  );
  if (isReplaced || getRememberedOwners(claimUid, snapshot).includes(owner.uid)) return true;
  return wentWithOperatorObject(owner.uid, object, api, API_TIMEOUT_MS);
}

/** Returns the owners of the guard's pods and StatefulSets that are not being deleted. */
async function readOwnersOfWorkloads({ guard, api, livePods }: Snapshot): Promise<readonly OwnerReference[]> {
  const podOwners = livePods.flatMap(({ owner, terminating }) => (owner === null || terminating ? [] : [owner]));
  // An auto-made guard is named after its StatefulSet, which may have no pods.
  const names = new Set([guard.name, ...podOwners.filter(isStatefulSet).map(({ name }) => name)]);
  const sets = await Promise.all(
    [...names].map((name) => api.get(statefulSetsIn(guard.namespace), name, API_TIMEOUT_MS)),
  );
  const setOwners = sets.flatMap((set) => (getLifecycle(set) === 'Live' ? (set?.metadata.ownerReferences ?? []) : []));
  return [...podOwners, ...setOwners];
}
