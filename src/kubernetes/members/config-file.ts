import type { ConfigMap } from '../../objects/kinds.ts';
import { getOwn } from '../../text/json.ts';
import { parseConfigFile } from '../../pods/etcd-config/config-file.ts';
import { readDirectoryOptions } from '../../pods/etcd-config/directory-options.ts';
import { listFileSources } from '../../pods/mounted-file.ts';
import type { ContainerSnapshot, EtcdOptions, PodSnapshot } from '../../pods/pod.ts';
import type { DataRetention } from '../../decision/situation.ts';
import { getEtcdContainers, getVerifiedDataRetention } from './data-retention.ts';
import { ApiError, orApiError } from '../api/api.ts';

/** Reads a ConfigMap of the pod's namespace. */
export type ReadConfigMap = (name: string) => Promise<ConfigMap | null>;

/** Returns where the pod keeps its data. If etcd has a config file, reads that file from its ConfigMap. */
export async function readDataRetention(
  pod: PodSnapshot,
  memberPort: number,
  readConfigMap: ReadConfigMap,
): Promise<DataRetention> {
  const configuredPod = await applyConfigFile(pod, memberPort, readConfigMap);
  if (!(configuredPod instanceof Error)) return getVerifiedDataRetention(configuredPod, memberPort);
  const byMounts = getVerifiedDataRetention(pod, memberPort);
  return byMounts.kind === 'lost' ? byMounts : { kind: 'unknown', why: configuredPod.message };
}

/**
 * Returns the pod with the data and WAL directories from etcd's config file. Returns the pod unchanged if etcd has no
 * config file, and an Error if the file can't be read.
 */
export async function applyConfigFile(
  pod: PodSnapshot,
  memberPort: number,
  readConfigMap: ReadConfigMap,
): Promise<PodSnapshot | Error> {
  const container = getEtcdContainers(pod, memberPort).find(({ etcd }) => etcd.configFile !== null);
  if (container === undefined) return pod;
  const text = await readConfigFile(container, readConfigMap);
  const paths = text instanceof Error ? text : parsePaths(text, container);
  if (paths instanceof Error) {
    const file = container.etcd.configFile ?? '';
    return new Error(`its config file ${file} can't be read: ${paths.message}`);
  }
  const configured = { ...container, etcd: { ...container.etcd, ...paths } };
  const containers = pod.containers.map((other) => (other === container ? configured : other));
  return { ...pod, containers };
}

async function readConfigFile(
  { etcd, mounts }: ContainerSnapshot,
  readConfigMap: ReadConfigMap,
): Promise<string | Error> {
  const [source, ...others] = listFileSources(etcd.configFile ?? '', mounts);
  // If several sources of a projected volume have the file, the kubelet uses the last one. Each copy of the file may
  // name a different data directory, so don't guess.
  if (others.length > 0) return new Error('several sources of its volume may provide it');
  if (source?.kind !== 'ConfigMap') return new Error('it is not mounted from a ConfigMap');
  const { name, key } = source;
  const object = await orApiError(readConfigMap(name));
  if (object instanceof ApiError) return object;
  if (object === null) return new Error(`there is no ConfigMap ${name}`);
  return getOwn(object.data, key) ?? new Error(`ConfigMap ${name} does not have it`);
}

/** Parses the paths in a config file. With a config file, etcd ignores flags and environment variables. */
function parsePaths(text: string, { etcd }: ContainerSnapshot): Partial<EtcdOptions> | Error {
  const options = parseConfigFile(text);
  if (options instanceof Error) return options;
  const { getValue } = options;
  const listenClientUrls = getValue('listen-client-urls') ?? etcd.listenClientUrls;
  return {
    name: getValue('name'),
    ...readDirectoryOptions(getValue),
    configFile: null,
    listenClientUrls,
    listenPeerUrls: getValue('listen-peer-urls'),
  };
}
