import { configMapsIn, secretsIn } from '../../cluster/api/resources.ts';
import { configMapsOf, type ConfigMaps } from '../../cluster/members/etcd-settings.ts';
import type { Member } from '../../cluster/members/member.ts';
import type { ToldOptions } from '../../pods/etcd-options.ts';
import { sourceOfFile, type KeySource } from '../../pods/mounted-file.ts';
import { mountsIn } from '../../pods/volumes.ts';
import { stringsOf, type Json } from '../../text/json.ts';
import type { Reads } from './reads.ts';

export type Data = Readonly<Record<string, string>>;

/** What the Secrets and ConfigMaps of a namespace hold, by name. */
export interface Material {
  /** null: there is no right to list them. */
  readonly secrets: ReadonlyMap<string, Data> | null;
  readonly configMaps: ReadonlyMap<string, Data>;
}

/** Of one pod: each may have 1 MiB, and whoever writes pods says how many there are. */
const MOST_CONFIG_MAPS = 16;

/** The ConfigMaps that files and variables of these pods come from, as far as they can be read. */
export async function readConfigMaps(reads: Reads, namespace: string, pods: readonly Json[]) {
  const read = new Map<string, Data>();
  const names = pods.flatMap((pod) => configMapsOf(pod).slice(0, MOST_CONFIG_MAPS));
  for (const name of new Set(names)) {
    const object = await reads.get(configMapsIn(namespace), name);
    if (object !== null) read.set(name, stringsOf(object['data']));
  }
  return read;
}

/** All Secrets of a namespace but the releases of Helm, which have up to 1 MiB each. */
export async function readSecrets(reads: Reads, namespace: string): Promise<Material['secrets']> {
  const found = await reads.list(secretsIn(namespace), {
    fieldSelector: 'type!=helm.sh/release.v1',
  });
  return found && new Map(found.map(({ metadata, data }) => [metadata.name, decoded(data)]));
}

function decoded(data: unknown): Data {
  const entries = Object.entries(stringsOf(data));
  return Object.fromEntries(entries.map(([key, text]) => [key, atob(text)]));
}

/** Where settings are read from: a Secret may have the config file that no ConfigMap has. */
export function filesOf({ configMaps, secrets }: Material): ConfigMaps {
  const beside = [...(secrets ?? [])].map(([name, data]) => [`Secret/${name}`, data] as const);
  return new Map([...configMaps, ...beside]);
}

/** Who is told of files, and where it sees them. */
export type FileUser = Pick<Member, 'container' | 'object'> & { readonly settings: ToldOptions };

/** What the file that an option names is made of; null: none, or of no Secret or ConfigMap. */
export function fileOf(option: string, user: FileUser, material: Material): KeySource | null {
  const path = user.settings.text(option);
  const mounts = mountsIn(user.container, user.object);
  return path === null ? null : sourceOfFile(path, mounts, (one) => mayBeThere(one, material));
}

/** What can't be read may be there. */
export function mayBeThere(source: KeySource, material: Material): boolean {
  const data = dataOf(source, material);
  return data === undefined || Object.hasOwn(data, source.key);
}

/** All of the object that has this key; undefined: it was not read. */
export function dataOf({ kind, name }: KeySource, material: Material): Data | undefined {
  return (kind === 'Secret' ? material.secrets : material.configMaps)?.get(name);
}

/** All that can be read, ConfigMaps first. */
export function everyKey({ secrets, configMaps }: Material): readonly KeySource[] {
  return [...keysOf('ConfigMap', configMaps), ...keysOf('Secret', secrets ?? new Map())];
}

function keysOf(kind: KeySource['kind'], all: ReadonlyMap<string, Data>): readonly KeySource[] {
  return [...all].flatMap(([name, data]) => Object.keys(data).map((key) => ({ kind, name, key })));
}
