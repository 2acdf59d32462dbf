import type { ListSizeLimit } from '../kubernetes/api/api.ts';
import { configMapsIn, secretsIn } from '../kubernetes/api/resources.ts';
import { listConfigMapNames, type ConfigSources } from '../pods/etcd-config/settings.ts';
import type { Member } from '../kubernetes/members/member.ts';
import type { OptionLookup } from '../pods/etcd-config/options.ts';
import { findMountedKey, type KeySource } from '../pods/mounted-file.ts';
import { getMounts } from '../pods/volumes.ts';
import { toStringMap } from '../text/json.ts';
import type { OptionalReader } from './optional-reader.ts';
import type { Pod } from '../objects/pod.ts';

export type ObjectData = Readonly<Record<string, string>>;

/** The data of a namespace's Secrets and ConfigMaps, by name. */
export interface NamespaceData {
  /** The decoded data of each Secret; null if Secrets were not read, for example because listing them is forbidden. */
  readonly secrets: ReadonlyMap<string, ObjectData> | null;
  readonly configMaps: ReadonlyMap<string, ObjectData>;
}

/**
 * The maximum number of ConfigMaps to read per pod. Each can be 1 MiB, and a pod's author controls
 * how many it references.
 */
const MAX_CONFIG_MAPS = 16;

/** Reads the ConfigMaps that these pods mount or take variables from. Skips unreadable ones. */
export async function readConfigMaps(reader: OptionalReader, namespace: string, pods: readonly Pod[]) {
  const configMaps = new Map<string, ObjectData>();
  const names = pods.flatMap((pod) => listConfigMapNames(pod).slice(0, MAX_CONFIG_MAPS));
  for (const name of new Set(names)) {
    const object = await reader.get(configMapsIn(namespace), name);
    // Keys are looked up by names from pod specs, so the copy must not inherit properties such as `constructor`.
    if (object !== null) configMaps.set(name, toStringMap(object.data));
  }
  return configMaps;
}

/**
 * Reads all Secrets of a namespace except Helm releases, which can be 1 MiB each. Rejects if they exceed `sizeLimit`.
 */
export async function readSecrets(
  reader: OptionalReader,
  namespace: string,
  sizeLimit?: ListSizeLimit,
): Promise<NamespaceData['secrets']> {
  const secrets = await reader.list(secretsIn(namespace), {
    fieldSelector: 'type!=helm.sh/release.v1',
    // Drop the annotations, in which kubectl apply keeps a second copy of the data.
    transform: ({ metadata: { name, uid, resourceVersion }, data = {} }) => ({
      metadata: { name, uid, resourceVersion },
      data,
    }),
    ...(sizeLimit !== undefined && { sizeLimit }),
  });
  return secrets && new Map(secrets.map(({ metadata, data }) => [metadata.name, decodeSecretData(data)]));
}

function decodeSecretData(data: ObjectData = {}): ObjectData {
  const entries = Object.entries(data);
  return Object.fromEntries(entries.map(([key, text]) => [key, atob(text)]));
}

/** Returns the ConfigMaps and Secrets in one map, because etcd's config file can be in either. */
export function getConfigSources({ configMaps, secrets }: NamespaceData): ConfigSources {
  const secretEntries = [...(secrets ?? [])].map(([name, data]) => [`Secret/${name}`, data] as const);
  return new Map([...configMaps, ...secretEntries]);
}

/** A container and its pod, with the container's etcd options, some of which name files. */
export type ConfiguredContainer = Pick<Member, 'container' | 'object'> & {
  readonly settings: OptionLookup;
};

/**
 * Finds the Secret or ConfigMap key behind the file that an option names. Returns null if the
 * option is unset or the file has another source.
 */
export function findFileSource(
  option: string,
  configuredContainer: ConfiguredContainer,
  namespaceData: NamespaceData,
): KeySource | null {
  const path = configuredContainer.settings.getValue(option);
  const mounts = getMounts(configuredContainer.container, configuredContainer.object);
  return path === null ? null : findMountedKey(path, mounts, (source) => mayExist(source, namespaceData));
}

/** True if the key exists, or if its object could not be read. */
export function mayExist(source: KeySource, namespaceData: NamespaceData): boolean {
  const data = getObjectData(source, namespaceData);
  return data === undefined || Object.hasOwn(data, source.key);
}

/** Returns all data of the key's Secret or ConfigMap, or undefined if it was not read. */
export function getObjectData({ kind, name }: KeySource, namespaceData: NamespaceData): ObjectData | undefined {
  return (kind === 'Secret' ? namespaceData.secrets : namespaceData.configMaps)?.get(name);
}

/** Lists the keys of all objects that were read, ConfigMaps first. */
export function listAllKeys({ secrets, configMaps }: NamespaceData): readonly KeySource[] {
  return [...listKeys('ConfigMap', configMaps), ...listKeys('Secret', secrets ?? new Map())];
}

function listKeys(kind: KeySource['kind'], objects: ReadonlyMap<string, ObjectData>): readonly KeySource[] {
  return [...objects].flatMap(([name, data]) => Object.keys(data).map((key) => ({ kind, name, key })));
}
