import { UNKNOWN_VALUE } from '../../pods/etcd-options.ts';
import { listFileSources } from '../../pods/mounted-file.ts';
import type { ContainerSnapshot } from '../../pods/pod.ts';
import { findContainingMount, type Mount } from '../../pods/volumes.ts';
import type { ConfigSources } from './etcd-settings.ts';

// A start script may compute etcd's options while it runs. Such a value says nothing about where the data is.

/** Returns `scripted`, with the option that the pod shows in place of each path that the script leaves open. */
export function withoutUnresolvedOptions(scripted: ContainerSnapshot, shown: ContainerSnapshot): ContainerSnapshot {
  const { dataDir, walDir, configFile } = scripted.etcd;
  const shownDirectory = `${shown.etcd.dataDir ?? shown.etcd.workingDir ?? ''}/`;
  const etcd = {
    ...scripted.etcd,
    ...(mayResolveTo(dataDir, shownDirectory) && { dataDir: shown.etcd.dataDir }),
    ...(mayResolveTo(walDir, shownDirectory) && { walDir: shown.etcd.walDir }),
    ...(configFile !== null && !isOnConfigMap(configFile, scripted.mounts) && { configFile: shown.etcd.configFile }),
  };
  return { ...scripted, etcd };
}

/** True if a part of the path is unknown, and the known part before it does not lead away from the directory. */
function mayResolveTo(path: string | null, directory: string): boolean {
  if (path === null || !path.includes(UNKNOWN_VALUE)) return false;
  return directory.startsWith(path.slice(0, path.indexOf(UNKNOWN_VALUE)));
}

function isOnConfigMap(path: string, mounts: readonly Mount[]): boolean {
  return !path.includes(UNKNOWN_VALUE) && listFileSources(path, mounts).some(({ kind }) => kind === 'ConfigMap');
}

/** Matches a directory option as a flag, a variable or a key of a config file, and captures its path or variable. */
const DIRECTORY_OPTION = /(?:(?:data|wal)-dir|ETCD_(?:DATA|WAL)_DIR)[=: \t]+["']?(?:(\/[\w./-]*)|\$\{?(\w+))/g;
/** Matches `NAME=/path` and `${NAME:-/path}`. */
const PATH_ASSIGNMENT = /\b(\w+)(?:=|:[-=])["']?(\/[\w./-]*)/g;

/**
 * True if a script or a template of a config file spells out a data or WAL directory that does not outlive the pod.
 * A value that can't be resolved may come from there.
 */
export function namesEphemeralDirectory(configMaps: ConfigSources, mounts: readonly Mount[]): boolean {
  const files = [...configMaps.values()].flatMap((data) => Object.values(data));
  const text = files.join('\n').replaceAll(/^[ \t]*#.*/gm, '');
  const options = [...text.matchAll(DIRECTORY_OPTION)];
  const variables = new Set(options.map(([, , variable]) => variable));
  const paths = [
    ...options.flatMap(([, path]) => path ?? []),
    ...[...text.matchAll(PATH_ASSIGNMENT)].flatMap(([, name, path = '']) => (variables.has(name) ? [path] : [])),
  ];
  return paths.some((path) => findContainingMount(path, mounts)?.volume.outlivesPod !== true);
}
