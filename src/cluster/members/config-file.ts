import { parse } from 'yaml';
import type { ConfigMap } from '../../objects/kinds.ts';
import { getOwn, nonEmpty, recordOf } from '../../text/json.ts';
import { withCause } from '../../text/pasted.ts';
import { sourcesOfFile } from '../../pods/mounted-file.ts';
import type { ContainerSnapshot, EtcdOptions, PodSnapshot } from '../../pods/pod.ts';
import type { DataPlace } from '../../decision/situation.ts';
import { dataPlaceOf, etcdContainers } from './data-place.ts';
import { ApiError, orApiError } from '../api/api.ts';

/** Reviews wait while YAML is parsed, for minutes if it has 1 MiB. etcd's sample, with all comments, has 4 KiB. */
export const LONGEST_CONFIG_FILE = 16_384;

/** Reads a ConfigMap of the pod's namespace. */
type ReadConfigMap = (name: string) => Promise<ConfigMap | null>;

/**
 * Where the pod keeps its data, also if that stands in a config file of etcd: a key of a ConfigMap, which
 * is read then.
 */
export async function dataPlaceByConfig(
  pod: PodSnapshot,
  memberPort: number,
  configMap: ReadConfigMap,
): Promise<DataPlace> {
  const container = etcdContainers(pod, memberPort).find(({ etcd }) => etcd.configFile !== null);
  if (container === undefined) return dataPlaceOf(pod, memberPort);
  const text = await contentOf(container, configMap);
  const paths = text instanceof Error ? text : pathsIn(text);
  if (paths instanceof Error) {
    const file = container.etcd.configFile ?? '';
    return { kind: 'unknown', why: `its config file ${file} can't be read: ${paths.message}` };
  }
  const told = { ...container, etcd: { ...container.etcd, ...paths } };
  const containers = pod.containers.map((one) => (one === container ? told : one));
  return dataPlaceOf({ ...pod, containers }, memberPort);
}

async function contentOf(
  { etcd, mounts }: ContainerSnapshot,
  configMap: ReadConfigMap,
): Promise<string | Error> {
  const [source, ...others] = sourcesOfFile(etcd.configFile ?? '', mounts);
  // Of several that have it the kubelet takes the last: another file may name another directory.
  if (others.length > 0) return new Error('several objects on its volume may have it');
  if (source?.kind !== 'ConfigMap') return new Error('it is on no ConfigMap');
  const { name, key } = source;
  const object = await orApiError(configMap(name));
  if (object instanceof ApiError) return object;
  if (object === null) return new Error(`there is no ConfigMap ${name}`);
  return getOwn(object.data, key) ?? new Error(`ConfigMap ${name} does not have it`);
}

/** Reads the paths from a config file, with which etcd heeds neither flags nor variables. */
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
