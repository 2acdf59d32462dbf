import { parse } from 'yaml';
import type { ConfigMap } from '../../objects/kinds.ts';
import { getOwn, nonEmpty, recordOf } from '../../text/json.ts';
import { withCause } from '../../text/pasted.ts';
import { sourcesOfFile } from '../../pods/mounted-file.ts';
import type { ContainerSnapshot, EtcdOptions, PodSnapshot } from '../../pods/pod.ts';
import type { DataPlace } from '../../decision/situation.ts';
import { dataPlaceOf, etcdContainers } from './data-place.ts';
import { ApiError, orApiError } from '../api/api.ts';

/**
 * Parsing YAML blocks all reviews, for minutes if it has 1 MiB. etcd's sample config has 4 KiB with all its
 * comments.
 */
export const LONGEST_CONFIG_FILE = 16_384;

/** Reads a ConfigMap of the pod's namespace. */
type ReadConfigMap = (name: string) => Promise<ConfigMap | null>;

/** Returns where the pod keeps its data. If etcd has a config file, reads that file from its ConfigMap. */
export async function dataPlaceByConfig(
  pod: PodSnapshot,
  memberPort: number,
  configMap: ReadConfigMap,
): Promise<DataPlace> {
  const configured = await applyConfigFile(pod, memberPort, configMap);
  if (configured instanceof Error) return { kind: 'unknown', why: configured.message };
  return dataPlaceOf(configured, memberPort);
}

/** Returns the pod with the paths from etcd's config file, if it has one; an Error if that can't be read. */
export async function applyConfigFile(
  pod: PodSnapshot,
  memberPort: number,
  configMap: ReadConfigMap,
): Promise<PodSnapshot | Error> {
  const container = etcdContainers(pod, memberPort).find(({ etcd }) => etcd.configFile !== null);
  if (container === undefined) return pod;
  const text = await contentOf(container, configMap);
  const paths = text instanceof Error ? text : pathsIn(text);
  if (paths instanceof Error) {
    const file = container.etcd.configFile ?? '';
    return new Error(`its config file ${file} can't be read: ${paths.message}`);
  }
  const configured = { ...container, etcd: { ...container.etcd, ...paths } };
  const containers = pod.containers.map((other) => (other === container ? configured : other));
  return { ...pod, containers };
}

async function contentOf(
  { etcd, mounts }: ContainerSnapshot,
  configMap: ReadConfigMap,
): Promise<string | Error> {
  const [source, ...others] = sourcesOfFile(etcd.configFile ?? '', mounts);
  // If several sources have the file, the kubelet uses the last, and each may name a different directory.
  if (others.length > 0) return new Error('several objects on its volume may have it');
  if (source?.kind !== 'ConfigMap') return new Error('it is on no ConfigMap');
  const { name, key } = source;
  const object = await orApiError(configMap(name));
  if (object instanceof ApiError) return object;
  if (object === null) return new Error(`there is no ConfigMap ${name}`);
  return getOwn(object.data, key) ?? new Error(`ConfigMap ${name} does not have it`);
}

/** Parses the paths in a config file. With a config file, etcd ignores flags and environment variables. */
function pathsIn(text: string): Pick<EtcdOptions, 'dataDir' | 'walDir' | 'configFile'> | Error {
  if (text.length > LONGEST_CONFIG_FILE) return new Error('it has more than 16 KiB');
  try {
    const options = recordOf(parse(text));
    const path = (name: string): string | null => nonEmpty(options[name]);
    return { dataDir: path('data-dir'), walDir: path('wal-dir'), configFile: null };
  } catch (error) {
    return new Error(withCause('it is not YAML', text, error));
  }
}
