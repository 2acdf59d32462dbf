/* Finds the retained volumes of a replacement, and whether one of them is in the new member's way. */
import { posix } from 'node:path';
import { isMemberId, type MemberId } from '../../decision/member-id.ts';
import type { PersistentVolume } from '../../repair/objects.ts';
import { findClaim, findPod, isScheduled, isVolumeTerminating, type Objects, type Observation } from './observation.ts';
import { findPodToDelete, getProgress, listOldClaims } from './progress.ts';
import type { OldClaim, ReplaceRecord } from './record.ts';
import { readTemplate } from './template.ts';
import {
  findDirectory,
  findNamedDirectory,
  hasProvisioner,
  isStatic,
  sharesStorage,
  type Directory,
} from './volumes.ts';

export interface OldVolume {
  readonly name: string;
  readonly claim: OldClaim;
  readonly object: PersistentVolume;
}

/** The node, or the NFS server. */
interface Host {
  readonly kind: 'node' | 'NFS server';
  readonly name: string;
}

/** Storage of the new pod that the old member has used, with as much as is known about the data on it. */
export type UsedStorage = { readonly host: Host } & (
  | { readonly kind: 'identified'; readonly data: OldData }
  | { readonly kind: 'located'; readonly dataDirectory: string; readonly walPath: string }
  /** `directory` is the volume's. Null if the volume is not a directory. */
  | { readonly kind: 'somewhere'; readonly volume: string; readonly directory: string | null }
);

/** Where the old member's data is, and the IDs by which a shell can tell it from the new member's. */
export interface OldData {
  readonly dataDirectory: string;
  /** Relative to the data directory. */
  readonly walPath: string;
  readonly asideDirectory: string;
  readonly clusterId: string;
  /** The new member once it is listed, and until then the old one. */
  readonly member: { readonly kind: 'new' | 'old'; readonly id: MemberId };
}

/** Returns the retained volumes whose PVCs are gone. Leaves out one that is Terminating, or has another PVC now. */
export function listOldVolumes(record: ReplaceRecord, objects: Objects): readonly OldVolume[] {
  const remaining = new Set(listOldClaims(record, objects).map(({ metadata }) => metadata?.uid));
  return record.claims.flatMap((claim) => {
    const { uid, volume: name = '' } = claim;
    const { kind, object } = objects.volumes.get(name) ?? {};
    const isOld = kind === 'retained' && object?.spec?.claimRef?.uid === uid && !remaining.has(uid);
    return isOld && !isVolumeTerminating(objects, name) ? { name, claim, object } : [];
  });
}

/** True if the pod's PVC uses the old volume's storage or will get it, or if the PVC's own volume is unknown. */
export function mayShareStorage({ claim, object }: OldVolume, objects: Objects): boolean {
  if (findNamedDirectory(object, claim.name) !== null) return true;
  if (findClaim(objects, claim.name) === undefined) return false;
  const current = findVolume(claim.name, objects);
  return current === null || sharesStorage(object, current);
}

/** True if the volume's former reclaim policy makes its provisioner erase the disk, and offer it again. */
export function isRecycledByProvisioner({ claim, object }: Pick<OldVolume, 'claim' | 'object'>): boolean {
  return claim.reclaimPolicy === 'Delete' && hasProvisioner(object);
}

/** Returns the static volumes that the Pending pod could use if they were free. */
export function listBlockingVolumes(record: ReplaceRecord, objects: Objects): readonly OldVolume[] {
  const pod = findPod(objects);
  if (pod === undefined || isScheduled(pod)) return [];
  return listOldVolumes(record, objects).filter(
    ({ claim, object }) => isStatic(object) && !findClaim(objects, claim.name)?.spec?.volumeName,
  );
}

/** Returns an empty list unless the new pod waits to join on storage that the old member has used. */
export function listUsedStorage(record: ReplaceRecord, observation: Observation): readonly UsedStorage[] {
  const { claims, scriptAddsMember } = readTemplate(observation);
  const { kind } = getProgress(record, observation);
  // A start script that finds data may never add a member.
  const waitsToJoin = kind === 'added' || (kind === 'removed' && scriptAddsMember);
  const node = findNodeOfNewPod(record, observation);
  if (!waitsToJoin || node === undefined) return [];
  return claims.flatMap((claim) => {
    const volume = findVolume(claim, observation);
    const isUsed = volume !== null && hasOldData(volume, claim, record, observation);
    return isUsed ? locateOldData({ volume, claim, node }, record, observation) : [];
  });
}

function locateOldData(
  { volume, claim, node }: { readonly volume: PersistentVolume; readonly claim: string; readonly node: string },
  record: ReplaceRecord,
  observation: Observation,
): UsedStorage {
  const { layout } = readTemplate(observation);
  const { host, path } = findPlace(volume, node);
  if (path === null || layout?.claim !== claim)
    return { kind: 'somewhere', host, volume: volume.metadata?.name ?? '', directory: path };
  const paths = { dataDirectory: posix.join(path, layout.dataPath), walPath: layout.walPath };
  const member = findKnownMember(record, observation);
  if (member === null) return { kind: 'located', host, ...paths };
  const asideDirectory = posix.join(path, `replaced-${volume.spec?.claimRef?.uid}`);
  return { kind: 'identified', host, data: { ...paths, asideDirectory, clusterId: record.clusterId, member } };
}

function findPlace(volume: PersistentVolume, node: string): { readonly host: Host; readonly path: string | null } {
  const { server = null, path = null } = findPlainDirectory(volume) ?? {};
  return { host: server === null ? { kind: 'node', name: node } : { kind: 'NFS server', name: server }, path };
}

/** True if `listUsedStorage` will locate the old data once the new PVC is bound to this volume. */
export function canLocateOldData({ claim, object }: OldVolume, objects: Objects): boolean {
  return readTemplate(objects).layout?.claim === claim.name && findPlainDirectory(object) !== null;
}

/** A local volume can also be a device, which a shell can't enter. */
function findPlainDirectory(volume: PersistentVolume): Directory | null {
  const directory = findDirectory(volume);
  return directory?.path.startsWith('/dev/') ? null : directory;
}

function findNodeOfNewPod(record: ReplaceRecord, objects: Objects): string | undefined {
  const isOld = listOldClaims(record, objects).length > 0 || findPodToDelete(record, objects, readTemplate(objects));
  return isOld ? undefined : findPod(objects)?.spec?.nodeName;
}

function findVolume(claim: string, objects: Objects): PersistentVolume | null {
  return objects.volumes.get(findClaim(objects, claim)?.spec?.volumeName ?? '')?.object ?? null;
}

function hasOldData(volume: PersistentVolume, claimName: string, record: ReplaceRecord, objects: Objects): boolean {
  const isReused = record.claims.some(
    (claim) => claim.volume === volume.metadata?.name && !isRecycledByProvisioner({ claim, object: volume }),
  );
  const isShared = listOldVolumes(record, objects).some(({ object }) => sharesStorage(object, volume));
  return isReused || isShared || findNamedDirectory(volume, claimName) !== null;
}

/** Returns a member by whose ID a shell can tell the old data from the new. */
function findKnownMember(record: ReplaceRecord, observation: Observation): OldData['member'] | null {
  const progress = getProgress(record, observation);
  if (progress.kind === 'added') return { kind: 'new', id: progress.member.id };
  // The record may lack the ID. Check its form too, because anybody who can edit the StatefulSet can write the record.
  const id = record.memberId ?? '';
  return isMemberId(id) ? { kind: 'old', id } : null;
}
