import type { Volume } from '../objects/pod.ts';
import { mountAbove, type Mount } from './volumes.ts';

/** A key of a Secret or a ConfigMap. */
export interface KeySource {
  readonly kind: 'Secret' | 'ConfigMap';
  readonly name: string;
  readonly key: string;
}

/** Returns the Secret or ConfigMap key that a container sees at this path, or null if there is none. */
export function sourceOfFile(
  path: string,
  mounts: readonly Mount[],
  hasKey: (source: KeySource) => boolean = () => true,
): KeySource | null {
  const found = sourcesOfFile(path, mounts);
  return found.find(hasKey) ?? found[0] ?? null;
}

/** Returns every key that a file may come from. In a projected volume, any source without `items` may provide it. */
export function sourcesOfFile(path: string, mounts: readonly Mount[]): readonly KeySource[] {
  const mount = mountAbove(path, mounts);
  if (mount === undefined) return [];
  const file = `${mount.subPath}${path.slice(mount.path.length)}`.replace(/^\//, '');
  return filledFrom(mount.volume.definition).flatMap((one) => sourceIn(one, file));
}

interface Filling {
  readonly kind: KeySource['kind'];
  readonly name: string;
  readonly items: readonly { readonly key: string; readonly path: string }[];
}

/** Returns the Secrets and ConfigMaps that provide the files of a volume. */
export function filledFrom({ secret, configMap, projected }: Volume): readonly Filling[] {
  // A volume calls it `secretName`, a projected source `name`.
  const own = { configMap, secret: secret && { name: secret.secretName, items: secret.items } };
  return [own, ...(projected?.sources ?? [])].flatMap((source) => [
    ...fillingOf('Secret', source.secret?.name, source.secret?.items),
    ...fillingOf('ConfigMap', source.configMap?.name, source.configMap?.items),
  ]);
}

function fillingOf(
  kind: KeySource['kind'],
  name = '',
  items: Filling['items'] = [],
): readonly Filling[] {
  return name === '' ? [] : [{ kind, name, items }];
}

function sourceIn({ kind, name, items }: Filling, file: string): readonly KeySource[] {
  if (items.length === 0) return [{ kind, name, key: file }];
  const item = items.find(({ path }) => path === file);
  return item === undefined ? [] : [{ kind, name, key: item.key }];
}
