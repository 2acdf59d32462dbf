import { parse } from 'yaml';
import type { ConfigMap } from '../../objects/kinds.ts';
import { getOwn, nonEmpty, toRecord } from '../../text/json.ts';
import { appendLikelyCause } from '../../text/paste-artifacts.ts';
import { listFileSources } from '../../pods/mounted-file.ts';
import type { ContainerSnapshot, EtcdOptions, PodSnapshot } from '../../pods/pod.ts';
import type { DataRetention } from '../../decision/situation.ts';
import { getEtcdContainers, getVerifiedDataRetention } from './data-retention.ts';
import { ApiError, orApiError } from '../api/api.ts';

/**
 * The largest config file that is parsed. Parsing blocks the event loop, and 1 MiB of YAML can take minutes. etcd's
 * sample config is 4 KiB, including comments.
 */
export const MAX_CONFIG_FILE_LENGTH = 16_384;

/** Reads a ConfigMap of the pod's namespace. */
export type ReadConfigMap = (name: string) => Promise<ConfigMap | null>;

/** Returns where the pod keeps its data. If etcd has a config file, reads that file from its ConfigMap. */
export async function readDataRetention(
  pod: PodSnapshot,
  memberPort: number,
  readConfigMap: ReadConfigMap,
): Promise<DataRetention> {
  const configuredPod = await applyConfigFile(pod, memberPort, readConfigMap);
  if (configuredPod instanceof Error) return { kind: 'unknown', why: configuredPod.message };
  return getVerifiedDataRetention(configuredPod, memberPort);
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
  if (text.length > MAX_CONFIG_FILE_LENGTH) return new Error('it is larger than 16 KiB');
  try {
    // Repeated keys are allowed because etcd accepts them and uses the last. The log level 'error' hides warnings;
    // 'silent' would also suppress parse errors, and a broken file would then yield the default paths.
    const options = toRecord(parse(text, { logLevel: 'error', uniqueKeys: false }));
    const path = (name: string): string | null => nonEmpty(options[name]);
    const listenClientUrls = path('listen-client-urls') ?? etcd.listenClientUrls;
    return { dataDir: path('data-dir'), walDir: path('wal-dir'), configFile: null, listenClientUrls };
  } catch (error) {
    return new Error(appendLikelyCause('it is not YAML', text, error));
  }
}
