import { configMapsIn, secretsIn } from '../../cluster/api/resources.ts';
import { configMapsOf, type ConfigMaps } from '../../cluster/members/etcd-settings.ts';
import type { Member } from '../../cluster/members/member.ts';
import type { ToldOptions } from '../../pods/etcd-options.ts';
import { sourceOfFile, type KeySource } from '../../pods/mounted-file.ts';
import { mountsIn } from '../../pods/volumes.ts';
import { stringsOf } from '../../text/json.ts';
import type { Reads } from './reads.ts';
import type { Pod } from '../../objects/pod.ts';

export type Data = Readonly<Record<string, string>>;

/** The data of a namespace's Secrets and ConfigMaps, by name. */
export interface Material {
  /** Null if listing Secrets is forbidden. */
  readonly secrets: ReadonlyMap<string, Data> | null;
  readonly configMaps: ReadonlyMap<string, Data>;
}

/**
 * The limit per pod. Each ConfigMap can be 1 MiB, and a pod's author controls how many it
 * references.
 */
const MOST_CONFIG_MAPS = 16;

/** Reads the ConfigMaps that these pods mount or take variables from. Skips unreadable ones. */
export async function readConfigMaps(reads: Reads, namespace: string, pods: readonly Pod[]) {
  const read = new Map<string, Data>();
  const names = pods.flatMap((pod) => configMapsOf(pod).slice(0, MOST_CONFIG_MAPS));
  for (const name of new Set(names)) {
    const object = await reads.get(configMapsIn(namespace), name);
    // Keys are looked up by names from pod specs, so the copy must not inherit any, such as `constructor`.
    if (object !== null) read.set(name, stringsOf(object.data));
  }
  return read;
}

/** Reads all Secrets of a namespace except Helm releases, which can be 1 MiB each. */
export async function readSecrets(reads: Reads, namespace: string): Promise<Material['secrets']> {
  const found = await reads.list(secretsIn(namespace), {
    fieldSelector: 'type!=helm.sh/release.v1',
  });
  return found && new Map(found.map(({ metadata, data }) => [metadata.name, decoded(data)]));
}

function decoded(data: Data = {}): Data {
  const entries = Object.entries(data);
  return Object.fromEntries(entries.map(([key, text]) => [key, atob(text)]));
}

/** Returns the ConfigMaps and Secrets in one map, because etcd's config file can be in either. */
export function filesOf({ configMaps, secrets }: Material): ConfigMaps {
  const beside = [...(secrets ?? [])].map(([name, data]) => [`Secret/${name}`, data] as const);
  return new Map([...configMaps, ...beside]);
}

/** A container and its pod, with the options that may name files. */
export type FileUser = Pick<Member, 'container' | 'object'> & { readonly settings: ToldOptions };

/**
 * Finds the Secret or ConfigMap key behind the file that an option names. Returns null if the
 * option is unset or the file has another source.
 */
export function fileOf(option: string, user: FileUser, material: Material): KeySource | null {
  const path = user.settings.text(option);
  const mounts = mountsIn(user.container, user.object);
  return path === null ? null : sourceOfFile(path, mounts, (one) => mayBeThere(one, material));
}

/** True if the key exists, or if its object could not be read. */
export function mayBeThere(source: KeySource, material: Material): boolean {
  const data = dataOf(source, material);
  return data === undefined || Object.hasOwn(data, source.key);
}

/** Returns all data of the key's Secret or ConfigMap, or undefined if it was not read. */
export function dataOf({ kind, name }: KeySource, material: Material): Data | undefined {
  return (kind === 'Secret' ? material.secrets : material.configMaps)?.get(name);
}

/** Lists the keys of all objects that were read, ConfigMaps first. */
export function everyKey({ secrets, configMaps }: Material): readonly KeySource[] {
  return [...keysOf('ConfigMap', configMaps), ...keysOf('Secret', secrets ?? new Map())];
}

function keysOf(kind: KeySource['kind'], all: ReadonlyMap<string, Data>): readonly KeySource[] {
  return [...all].flatMap(([name, data]) => Object.keys(data).map((key) => ({ kind, name, key })));
}
