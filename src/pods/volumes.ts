import type { Container, Pod, Volume } from '../objects/pod.ts';
import { getField, getOwn } from '../text/json.ts';

/** A pod's volume, and what happens to the data on it. */
interface VolumeSnapshot {
  readonly name: string;
  /** True if the data survives the deletion of the pod. Null if the volume type is unknown. */
  readonly outlivesPod: boolean | null;
  /** The volume type as it appears in messages, such as `an emptyDir`. */
  readonly description: string;
  /** The entry in the pod's `spec.volumes`. */
  readonly definition: Volume;
}

/** A volume mount of a container. */
export interface Mount {
  /** An absolute path without a trailing slash; the root is the empty string. */
  readonly path: string;
  readonly subPath: string;
  readonly readOnly: boolean;
  readonly volume: VolumeSnapshot;
}

/** Volume types that outlive the pod. Most are in-tree types that Kubernetes has migrated or removed. */
const PERSISTENT_TYPES: ReadonlySet<string> = new Set(
  `persistentVolumeClaim hostPath nfs iscsi awsElasticBlockStore azureDisk azureFile cephfs cinder fc
  flexVolume flocker gcePersistentDisk glusterfs photonPersistentDisk portworxVolume quobyte rbd scaleIO
  storageos vsphereVolume`.split(/\s+/),
);

/** Volume types that are deleted with the pod, with their names for messages. */
const EPHEMERAL_TYPES: Readonly<Record<string, string>> = {
  emptyDir: 'an emptyDir',
  ephemeral: 'an ephemeral volume',
  csi: 'an ephemeral volume',
  gitRepo: 'a gitRepo volume',
  configMap: 'a ConfigMap',
  secret: 'a Secret',
  projected: 'a projected volume',
  downwardAPI: 'a downwardAPI volume',
  image: 'an image volume',
};

const READ_ONLY_TYPES = ['configMap', 'secret', 'projected', 'downwardAPI', 'image'];

/** The volume types that have a field `readOnly` of their own. */
const TYPES_WITH_READ_ONLY =
  `csi persistentVolumeClaim nfs iscsi awsElasticBlockStore azureDisk azureFile cephfs cinder fc
  flexVolume gcePersistentDisk glusterfs portworxVolume quobyte rbd scaleIO storageos`.split(/\s+/);

/** Returns the volume mounts of a container. */
export function getMounts({ volumeMounts = [] }: Container, { spec }: Pod): readonly Mount[] {
  return volumeMounts.map(({ name, mountPath, subPath = '', readOnly: isMountedReadOnly = false }) => {
    const definition = spec?.volumes?.findLast((volume) => volume.name === name) ?? { name };
    const readOnly = isMountedReadOnly || isReadOnlyVolume(definition);
    return { path: mountPath.replace(/\/+$/, ''), subPath, readOnly, volume: toVolumeSnapshot(definition) };
  });
}

/** True if the kubelet mounts the volume read-only, whatever the container's mount says. */
function isReadOnlyVolume(definition: Volume): boolean {
  if (READ_ONLY_TYPES.some((type) => type in definition)) return true;
  return TYPES_WITH_READ_ONLY.some((type) => getField(getField(definition, type), 'readOnly') === true);
}

/** Returns the deepest mount that contains the path. */
export function findContainingMount(path: string, mounts: readonly Mount[]): Mount | undefined {
  return mounts
    .filter((mount) => `${path}/`.startsWith(`${mount.path}/`))
    .toSorted((a, b) => b.path.length - a.path.length)[0];
}

function toVolumeSnapshot(definition: Volume): VolumeSnapshot {
  const type = Object.keys(definition).find((key) => key !== 'name') ?? 'unknown';
  const { name } = definition;
  if (PERSISTENT_TYPES.has(type)) return { name, outlivesPod: true, description: type, definition };
  const description = getOwn(EPHEMERAL_TYPES, type);
  if (description !== undefined) return { name, outlivesPod: false, description, definition };
  return { name, outlivesPod: null, description: `a volume of type ${type}`, definition };
}
