/* Tells from etcd's member list and from the PVCs how far a replacement has come. The record holds no phase. */
import { hasQuorum, type MemberView } from '../../decision/cluster-view.ts';
import { listPodNames, type Claim, type Pod } from '../../repair/objects.ts';
import { findClaim, findPod, isScheduled, type Objects, type Observation } from './observation.ts';
import type { OldClaim, ReplaceRecord } from './record.ts';
import { joinsWithoutData, readTemplate, type MemberTemplate } from './template.ts';

export type Progress =
  /** A restore, another repair or a scale-down has ended the need for a replacement. */
  | { readonly kind: 'obsolete'; readonly cause: 'restored' | 'repaired' | 'shrunk' }
  /** The member has a new ID, has started, and runs on a new volume. It is never removed or wiped. */
  | { readonly kind: 'joined'; readonly member: MemberView }
  /** The member is the old one, or was added on the old volume, or has a pod that can't join. */
  | { readonly kind: 'to-remove'; readonly member: MemberView }
  | { readonly kind: 'removed' }
  | { readonly kind: 'added'; readonly member: MemberView };

/** Without a quorum there is no member list, and the result is `removed`. The checks then refuse every step. */
export function getProgress(record: ReplaceRecord, observation: Observation): Progress {
  const member = findMember(record, observation);
  const cause = findObsoleteCause(record, member, observation);
  if (cause !== null) return { kind: 'obsolete', cause };
  if (member === undefined) return { kind: 'removed' };
  if (member.id === record.memberId || hasOldVolume(record, observation)) return { kind: 'to-remove', member };
  // A member gets its name when it first starts.
  if (member.name !== '') return { kind: 'joined', member };
  return { kind: mayHaveBootstrapped(observation, readTemplate(observation)) ? 'to-remove' : 'added', member };
}

export function findMember(
  { peerUrls }: Pick<MemberTemplate, 'peerUrls'>,
  { view, podName }: Observation,
): MemberView | undefined {
  return (
    view.members.find((member) => member.peerUrls.some((url) => peerUrls.includes(url))) ??
    view.members.find(({ pods }) => pods.includes(podName))
  );
}

export function isOldMemberListed({ memberId }: ReplaceRecord, { view }: Observation): boolean {
  return view.members.some(({ id }) => id === memberId);
}

/** Returns the record of a new replacement. */
export function beginRecord(observation: Observation): ReplaceRecord {
  const template = readTemplate(observation);
  const { peerUrls } = template;
  const record = {
    pod: observation.podName,
    clusterId: observation.view.clusterId ?? '',
    memberId: findMember(template, observation)?.id ?? null,
    peerUrls: [...peerUrls],
    podUid: null,
    claims: [],
  };
  return withCurrentVolume(record, observation, template);
}

/** Adds the new member's ID to the record. If a member may have written to the current pod's volume, adds that pod and its PVCs. */
export function recordProgress(record: ReplaceRecord, progress: Progress, observation: Observation): ReplaceRecord {
  if (progress.kind === 'obsolete') return record;
  if (progress.kind === 'added' || progress.kind === 'joined') return { ...record, newMemberId: progress.member.id };
  const template = readTemplate(observation);
  const isUsed =
    progress.kind === 'to-remove' || record.newMemberId !== undefined || mayHaveBootstrapped(observation, template);
  return withBoundVolumes(isUsed ? withCurrentVolume(record, observation, template) : record, observation);
}

/**
 * Returns the recorded PVCs that still exist. Ignores PVCs of other pods, because anybody who can edit the StatefulSet
 * can write the record.
 */
export function listOldClaims({ claims }: ReplaceRecord, objects: Objects): readonly Claim[] {
  const templates = objects.statefulSet.spec?.volumeClaimTemplates ?? [];
  return templates
    .flatMap(({ metadata }) => findClaim(objects, `${metadata?.name}-${objects.podName}`) ?? [])
    .filter(({ metadata }) => claims.some(({ uid }) => uid === metadata?.uid));
}

/** Returns the pod if it is the old one, holds an old PVC, or would not join. */
export function findPodToDelete(record: ReplaceRecord, objects: Objects, template: MemberTemplate): Pod | undefined {
  const pod = findPod(objects);
  if (pod === undefined) return undefined;
  const isOld = pod.metadata?.uid === record.podUid || !joinsWithoutData(pod, template.container.name, objects);
  return isOld || (isScheduled(pod) && listOldClaims(record, objects).length > 0) ? pod : undefined;
}

function findObsoleteCause(record: ReplaceRecord, member: MemberView | undefined, observation: Observation) {
  const { view, statefulSet, podName } = observation;
  if (!hasQuorum(view)) return null;
  if (view.clusterId !== record.clusterId) return 'restored';
  if (member !== undefined && isOldMemberHealthyOnNewClaims(member, record, observation)) return 'repaired';
  return member === undefined && !listPodNames(statefulSet).includes(podName) ? 'shrunk' : null;
}

/**
 * True if the old member's ID is healthy in a new pod on new PVCs, so nothing is left to replace. That follows a restore
 * by hand with the original token, which gives the cluster and its members their old IDs.
 */
function isOldMemberHealthyOnNewClaims({ id, health }: MemberView, record: ReplaceRecord, objects: Objects): boolean {
  const hasNewClaims = record.claims.length > 0 && listOldClaims(record, objects).length === 0;
  return (
    id === record.memberId && health === 'Healthy' && hasNewClaims && findPod(objects)?.metadata?.uid !== record.podUid
  );
}

function hasOldVolume(record: ReplaceRecord, observation: Observation): boolean {
  if (listOldClaims(record, observation).length > 0) return true;
  return findPod(observation)?.metadata?.uid === record.podUid && readTemplate(observation).claims.length === 0;
}

/**
 * True if the pod may have started on its volumes with the state `new`. etcd then fills an empty volume with the old
 * member's ID, and can never join from it.
 */
function mayHaveBootstrapped(objects: Objects, { container, claims }: MemberTemplate): boolean {
  // An unbound PVC has no data. It can belong to the next pod, because the PVCs are read after the pods.
  if (claims.flatMap((name) => findClaim(objects, name) ?? []).some(({ spec }) => !spec?.volumeName)) return false;
  const pod = findPod(objects);
  return pod !== undefined && isScheduled(pod) && !joinsWithoutData(pod, container.name, objects);
}

function withCurrentVolume(record: ReplaceRecord, objects: Objects, template: MemberTemplate): ReplaceRecord {
  const { newMemberId: _, ...rest } = record;
  const added = template.claims
    .flatMap((name) => findClaim(objects, name) ?? [])
    .filter(({ metadata }) => !record.claims.some(({ uid }) => uid === metadata?.uid))
    .map((claim) => toOldClaim(claim, objects));
  const claims = [...record.claims, ...added];
  return { ...rest, podUid: findPod(objects)?.metadata?.uid ?? record.podUid, claims };
}

/** Adds to the record the volumes of old PVCs that were bound after they were recorded, so that the result names them. */
function withBoundVolumes(record: ReplaceRecord, objects: Objects): ReplaceRecord {
  const existing = listOldClaims(record, objects);
  const claims = record.claims.map((old) => {
    const claim = existing.find(({ metadata }) => metadata?.uid === old.uid);
    return claim === undefined || old.volume !== undefined ? old : toOldClaim(claim, objects);
  });
  return { ...record, claims };
}

function toOldClaim({ metadata: { name = '', uid = '' } = {}, spec }: Claim, { volumes }: Objects): OldClaim {
  const volume = spec?.volumeName ?? '';
  const state = volumes.get(volume);
  if (state?.kind === 'retainable') return { name, uid, volume, reclaimPolicy: state.reclaimPolicy };
  return state?.kind === 'retained' ? { name, uid, volume, reclaimPolicy: 'Retain' } : { name, uid };
}
