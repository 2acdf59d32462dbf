import type { Container, Pod } from '../../objects/pod.ts';
import { buildEnvironment, UNKNOWN_VALUE } from './environment.ts';
import type { ContainerSnapshot } from '../pod.ts';
import { findContainingMount, getMounts } from '../volumes.ts';
import type { ConfigSources } from './settings.ts';

// A start script may write etcd's config file while it runs. The path of that file says nothing about the data.

/** Drops the container's config file, unless it is on a read-only mount, where no script can have written it. */
export function withoutGeneratedConfigFile(container: ContainerSnapshot): ContainerSnapshot {
  const { etcd, mounts } = container;
  if (etcd.configFile === null || findContainingMount(etcd.configFile, mounts)?.readOnly === true) return container;
  return { ...container, etcd: { ...etcd, configFile: null } };
}

/** Matches a directory option as a flag, a variable or a key of a config file, and captures its value. */
const DIRECTORY_OPTION = /(?:(?:data|wal)-dir|ETCD_(?:DATA|WAL)_DIR)[=: \t]+(\S+)/g;
const ASSIGNMENT = /\b(\w+)=(\S+)/g;
/** Matches a path at the start of a value, or as the default in `${NAME:-/path}`. */
const PATH = /(?<=^["']?|\$\{\w{1,64}:?[-=]["']?)\/[\w./-]*/g;
/** Matches the variables at the start of a value or of a default. */
const VARIABLE = /(?<=^["']?\$\{?|\$\{\w{1,64}:?[-=]["']?\$\{?)\w+/g;

/**
 * True if a script or a template of a config file may name a data or WAL directory that does not outlive the pod:
 * directly, or through a variable of a script or of the container.
 */
export function mayNameEphemeralDirectory(configMaps: ConfigSources, container: Container, pod: Pod): boolean {
  const files = [...configMaps.values()].flatMap((data) => Object.values(data));
  const text = files.join('\n').replaceAll(/^[ \t]*#.*/gm, '');
  const assignments = Map.groupBy(text.matchAll(ASSIGNMENT), ([, name]) => name);
  const { readInShell } = buildEnvironment(container, pod);
  const values = new Set(Array.from(text.matchAll(DIRECTORY_OPTION), ([, value = '']) => value));
  // The loop also visits the values that it adds.
  for (const value of values) {
    for (const name of value.match(VARIABLE) ?? []) {
      values.add(readInShell(name) ?? '');
      for (const [, , assigned = ''] of assignments.get(name) ?? []) values.add(assigned);
      assignments.delete(name);
    }
  }
  const mounts = getMounts(container, pod);
  const isEphemeral = (path: string): boolean => findContainingMount(path, mounts)?.volume.outlivesPod !== true;
  return [...values].some((value) => value.startsWith(UNKNOWN_VALUE) || (value.match(PATH) ?? []).some(isEphemeral));
}
