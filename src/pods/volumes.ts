import type { Container, Pod, Volume } from '../objects/pod.ts';
import { getOwn } from '../text/json.ts';

/** A volume of a pod, as far as its data is concerned. */
interface VolumeSnapshot {
  readonly name: string;
  /** Whether what is written to it is there for the next pod; null: its type is not known. */
  readonly outlivesPod: boolean | null;
  /** Its type, in words: `an emptyDir`. */
  readonly type: string;
  /** As the pod has it. */
  readonly definition: Volume;
}

/** Where a container sees a volume. */
export interface Mount {
  /** Absolute, without a slash at its end; empty: the root. */
  readonly path: string;
  readonly subPath: string;
  readonly volume: VolumeSnapshot;
}

/** Most are kinds that current servers replace by claims, or have given up. */
const LASTING: ReadonlySet<string> = new Set(
  `persistentVolumeClaim hostPath nfs iscsi awsElasticBlockStore azureDisk azureFile cephfs cinder fc
  flexVolume flocker gcePersistentDisk glusterfs photonPersistentDisk portworxVolume quobyte rbd scaleIO
  storageos vsphereVolume`.split(/\s+/),
);

/** Those of the pod alone; the last five are read-only. */
const PASSING: Readonly<Record<string, string>> = {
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

/** What a container of that pod sees. */
export function mountsIn({ volumeMounts = [] }: Container, { spec }: Pod): readonly Mount[] {
  return volumeMounts.map(({ name, mountPath, subPath = '' }) => ({
    path: mountPath.replace(/\/+$/, ''),
    subPath,
    volume: volumeOf(spec?.volumes?.findLast((volume) => volume.name === name) ?? { name }),
  }));
}

/** The deepest of those that the path is in. */
export function mountAbove(path: string, mounts: readonly Mount[]): Mount | undefined {
  return mounts
    .filter((mount) => `${path}/`.startsWith(`${mount.path}/`))
    .toSorted((a, b) => b.path.length - a.path.length)[0];
}

function volumeOf(definition: Volume): VolumeSnapshot {
  const type = Object.keys(definition).find((key) => key !== 'name') ?? 'unknown';
  const { name } = definition;
  if (LASTING.has(type)) return { name, outlivesPod: true, type, definition };
  const words = getOwn(PASSING, type);
  if (words !== undefined) return { name, outlivesPod: false, type: words, definition };
  return { name, outlivesPod: null, type: `a volume of type ${type}`, definition };
}
