import type { Volume } from '../objects/pod.ts';
import { findContainingMount, type Mount } from './volumes.ts';

/** A key of a Secret or a ConfigMap. */
export interface KeySource {
  readonly kind: 'Secret' | 'ConfigMap';
  readonly name: string;
  readonly key: string;
}

/**
 * Returns the Secret or ConfigMap key that a container sees at this path, or null if there is none. If the file may
 * come from several sources, the first one for which `hasKey` is true is preferred.
 */
export function findMountedKey(
  path: string,
  mounts: readonly Mount[],
  hasKey: (source: KeySource) => boolean = () => true,
): KeySource | null {
  const sources = listFileSources(path, mounts);
  return sources.find(hasKey) ?? sources[0] ?? null;
}

/**
 * Returns every key that a file may come from. A projected volume can yield several: a source without `items` mounts
 * all of its keys, and the pod spec does not list them.
 */
export function listFileSources(path: string, mounts: readonly Mount[]): readonly KeySource[] {
  const mount = findContainingMount(path, mounts);
  if (mount === undefined) return [];
  const file = `${mount.subPath}${path.slice(mount.path.length)}`.replace(/^\//, '');
  return listVolumeSources(mount.volume.definition).flatMap((source) => findKeysForFile(source, file));
}

interface VolumeSource {
  readonly kind: KeySource['kind'];
  readonly name: string;
  readonly items: readonly { readonly key: string; readonly path: string }[];
}

/** Returns the Secrets and ConfigMaps that provide the files of a volume. */
export function listVolumeSources({ secret, configMap, projected }: Volume): readonly VolumeSource[] {
  // A secret volume names its Secret in `secretName`, while a projected source uses `name`.
  const directSource = {
    configMap,
    secret: secret && { name: secret.secretName, items: secret.items },
  };
  return [directSource, ...(projected?.sources ?? [])].flatMap((source) => [
    ...toVolumeSources('Secret', source.secret?.name, source.secret?.items),
    ...toVolumeSources('ConfigMap', source.configMap?.name, source.configMap?.items),
  ]);
}

function toVolumeSources(
  kind: KeySource['kind'],
  name = '',
  items: VolumeSource['items'] = [],
): readonly VolumeSource[] {
  return name === '' ? [] : [{ kind, name, items }];
}

function findKeysForFile({ kind, name, items }: VolumeSource, file: string): readonly KeySource[] {
  if (items.length === 0) return [{ kind, name, key: file }];
  const item = items.find(({ path }) => path === file);
  return item === undefined ? [] : [{ kind, name, key: item.key }];
}
