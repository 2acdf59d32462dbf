/* Reads from a PersistentVolume where its data is, and what the next PVC of the same name will get. */
import { posix } from 'node:path';
import type { PersistentVolume } from '../../repair/objects.ts';

const PROVISIONER_ANNOTATION = 'pv.kubernetes.io/provisioned-by';
/** The prefix of the attributes that only describe a CSI volume, such as the name of its PVC. */
const CSI_METADATA = 'csi.storage.k8s.io/';

export interface Directory {
  /** The NFS server, or null if the directory is on a node. */
  readonly server: string | null;
  /** Has no trailing slash. */
  readonly path: string;
}

/** Returns null if the volume is not a directory on a node or on an NFS server. */
export function findDirectory({ spec = {} }: PersistentVolume): Directory | null {
  const onNode = spec.hostPath ?? spec.local;
  if (onNode !== undefined) return { server: null, path: posix.resolve('/', onNode.path) };
  if (spec.nfs !== undefined) return { server: spec.nfs.server, path: posix.resolve('/', spec.nfs.path) };
  return findNfsDriverDirectory(spec.csi?.volumeAttributes);
}

/** Reads the attributes of the CSI driver for NFS, which accepts both spellings of `subDir`. */
function findNfsDriverDirectory(attributes: Readonly<Record<string, string>> = {}): Directory | null {
  const { server, share, subDir = '', subdir = subDir } = attributes;
  if (server === undefined || share === undefined) return null;
  return { server, path: posix.resolve('/', share, `./${subdir}`) };
}

export function hasProvisioner({ metadata }: PersistentVolume): boolean {
  return metadata?.annotations?.[PROVISIONER_ANNOTATION] !== undefined;
}

/** True if the volume existed before its PVC: somebody has created it by hand, or a provisioner for a local disk. */
export function isStatic(volume: PersistentVolume): boolean {
  const { metadata: { name = '' } = {}, spec: { local, claimRef } = {} } = volume;
  return !name.includes(claimRef?.uid ?? name) && (!hasProvisioner(volume) || local !== undefined);
}

/** Returns the volume's path if its provisioner will give that directory to the next PVC of that name, as minikube's does. */
export function findNamedDirectory(volume: PersistentVolume, claimName: string): string | null {
  const { path = '' } = findDirectory(volume) ?? {};
  // A path with a UID is never given to another PVC. The name of a provisioned volume contains its first PVC's UID.
  const hasUid = [volume.metadata?.name, volume.spec?.claimRef?.uid].some((id) => id && path.includes(id));
  return hasProvisioner(volume) && !isStatic(volume) && path.endsWith(claimName) && !hasUid ? path : null;
}

/** True if deleting the storage of one volume may delete data of the other. */
export function sharesStorage(a: PersistentVolume, b: PersistentVolume): boolean {
  const [first, second] = [findDirectory(a), findDirectory(b)];
  if (first === null || second === null) return hasSameCsiStorage(a, b);
  const isNested = `${first.path}/`.startsWith(`${second.path}/`) || `${second.path}/`.startsWith(`${first.path}/`);
  return isNested && first.server === second.server && (first.server !== null || mayBeOnSameNode(a, b));
}

/**
 * True if both volumes may use the same storage of one CSI driver. Drivers name a subdirectory or a share in attributes
 * of their own, so any equal attribute with the PVC's name counts.
 */
function hasSameCsiStorage({ spec: a = {} }: PersistentVolume, { spec: b = {} }: PersistentVolume): boolean {
  if (a.csi === undefined || a.csi.driver !== b.csi?.driver) return false;
  const [claimName, { volumeHandle, volumeAttributes: attributes = {} }] = [a.claimRef?.name, b.csi];
  const hasSamePlace = Object.entries(a.csi.volumeAttributes ?? {}).some(
    ([key, value]) =>
      !key.startsWith(CSI_METADATA) && claimName && value.includes(claimName) && value === attributes[key],
  );
  return hasSamePlace || a.csi.volumeHandle === volumeHandle;
}

function mayBeOnSameNode(a: PersistentVolume, b: PersistentVolume): boolean {
  const [first, second] = [listHostnames(a), listHostnames(b)];
  return first.length === 0 || second.length === 0 || first.some((name) => second.includes(name));
}

/** Returns the hostname labels of the nodes that can use the volume. Empty if it is not restricted in that way. */
function listHostnames({ spec }: PersistentVolume): readonly string[] {
  const lists = (spec?.nodeAffinity?.required?.nodeSelectorTerms ?? []).map(
    ({ matchExpressions = [] }) =>
      matchExpressions.find(({ key, operator }) => key === 'kubernetes.io/hostname' && operator === 'In')?.values ?? [],
  );
  return lists.some((list) => list.length === 0) ? [] : lists.flat();
}
