import type { Container, Pod } from '../../objects/pod.ts';
import { getCommandLine, getLongRunningContainers, mayHideOptions } from '../../pods/containers.ts';
import { UNKNOWN_VALUE } from '../../pods/etcd-config/environment.ts';
import { getEtcdPaths } from '../../pods/etcd-config/paths.ts';
import { onlyIdles } from '../../pods/idle.ts';
import { toContainerSnapshot, type ContainerSnapshot } from '../../pods/pod.ts';
import { ApiError, isTransient, orApiError } from '../api/api.ts';
import { applyConfigFile, type ReadConfigMap } from './config-file.ts';
import { getDataRetention, getEtcdContainers } from './data-retention.ts';
import { inlineConfigMaps, listConfigMapNames, type ConfigSources } from '../../pods/etcd-config/settings.ts';
import type { LivePod } from './live-pod.ts';
import { mayNameEphemeralDirectory, withoutGeneratedConfigFile } from '../../pods/etcd-config/generated-config.ts';

/** A container with the options that its ConfigMaps add. */
interface ResolvedContainer {
  readonly container: ContainerSnapshot;
  /** True if something that was not read, or not understood, may name the data directory. */
  readonly isDirectoryHidden: boolean;
}

interface PodContext {
  readonly pod: Pod;
  readonly read: ReadConfigMap;
  /** True if the pod's spec alone shows that the data outlives the pod. */
  readonly showsRetainedData: boolean;
}

/**
 * Returns the pod with the options that its ConfigMaps add. They may have changed since etcd started, so this is only
 * for a pod that is down or lost, whose denial would keep etcd down.
 */
export async function readStartOptions(pod: LivePod, port: number, read: ReadConfigMap): Promise<LivePod> {
  const { object = {} } = pod;
  const context = { pod: object, read, showsRetainedData: getDataRetention(pod, port).kind === 'retained' };
  const results = await Promise.all(getLongRunningContainers(object.spec).map((one) => resolve(one, context)));
  const members = getEtcdContainers({ ...pod, containers: results.map(({ container }) => container) }, port);
  const isUnknown = results.some(
    ({ container, isDirectoryHidden }) => isDirectoryHidden && members.includes(container),
  );
  const containers = results.map(({ container }) =>
    isUnknown && members.includes(container) ? withUnknownDirectory(container) : container,
  );
  const configured = await applyConfigFile({ ...pod, containers }, port, read);
  return { ...pod, containers: configured instanceof Error ? containers : configured.containers };
}

function withUnknownDirectory(container: ContainerSnapshot): ContainerSnapshot {
  return { ...container, etcd: { ...container.etcd, dataDir: UNKNOWN_VALUE } };
}

/** Adds the options that ConfigMaps give to a container. */
function resolve(written: Container, context: PodContext): Promise<ResolvedContainer> {
  const mayUseScript = mayHideOptions({ ...written, envFrom: [] }) && !onlyIdles(written);
  return mayUseScript ? resolveScript(written, context) : resolveVariables(written, context);
}

/** Adds the variables of `envFrom` and `valueFrom`. */
async function resolveVariables(written: Container, { pod, read }: PodContext): Promise<ResolvedContainer> {
  const { configMaps, hasFailed } = await readConfigMaps({ spec: { containers: [written] } }, read);
  const started = inlineVariables(written, pod, configMaps);
  return {
    container: toContainerSnapshot(started, pod),
    isDirectoryHidden: hasFailed || (!namesDirectory(started, pod) && hasUnreadVariables(started)),
  };
}

/** Adds the variables, and the options in the start script if that is on a ConfigMap. */
async function resolveScript(written: Container, context: PodContext): Promise<ResolvedContainer> {
  const { pod, read, showsRetainedData } = context;
  const volumes = pod.spec?.volumes ?? [];
  const { configMaps, hasFailed } = await readConfigMaps({ spec: { containers: [written], volumes } }, read);
  const started = inlineConfigMaps({ container: written, pod, configMaps }, UNKNOWN_VALUE);
  const mayBeOverruled = namesDirectory(started, pod)
    ? !namesDirectory(written, pod) && mayOverruleVariables(started, pod)
    : hasUnreadVariables(started);
  const scripted = toContainerSnapshot(started, pod);
  const trustsPod = showsRetainedData && !contradictsPod(written, pod, configMaps);
  return {
    container: trustsPod ? withoutGeneratedConfigFile(scripted) : scripted,
    isDirectoryHidden: hasFailed || mayBeOverruled,
  };
}

function inlineVariables(container: Container, pod: Pod, configMaps: ConfigSources): Container {
  return { ...inlineConfigMaps({ container, pod, configMaps }, UNKNOWN_VALUE), args: container.args ?? [] };
}

/** True if the ConfigMaps suggest that the data is not where the pod's spec shows it. */
function contradictsPod(written: Container, pod: Pod, configMaps: ConfigSources): boolean {
  const { etcd: shown } = toContainerSnapshot(written, pod);
  const withVariables = inlineVariables(written, pod, configMaps);
  const { etcd: byVariables } = toContainerSnapshot(withVariables, pod);
  const isMoved = (['dataDir', 'walDir', 'configFile'] as const).some((name) => shown[name] !== byVariables[name]);
  return isMoved || mayNameEphemeralDirectory(configMaps, withVariables, pod);
}

/** Reads the ConfigMaps that a pod uses, as far as possible. `hasFailed` is true if a retry might read one. */
async function readConfigMaps(
  pod: Pod,
  read: ReadConfigMap,
): Promise<{ readonly configMaps: ConfigSources; readonly hasFailed: boolean }> {
  const names = listConfigMapNames(pod);
  const results = await Promise.all(names.map(async (name) => ({ name, found: await orApiError(read(name)) })));
  const entries = results.flatMap(({ name, found }) =>
    found === null || found instanceof ApiError ? [] : [[name, found.data ?? {}] as const],
  );
  const hasFailed = results.some(({ found }) => found instanceof ApiError && isTransient(found));
  return { configMaps: new Map(entries), hasFailed };
}

/** True if the container names its data directory, or a config file, which then decides that directory. */
function namesDirectory(container: Container, pod: Pod): boolean {
  const { dataDir, configFile } = getEtcdPaths(container, pod);
  return dataDir !== null || configFile !== null;
}

/** Matches flags for the image's entrypoint, and `etcd` as a command of a shell script. */
const CALLS_ETCD = /^-|(\bexec |sh -\w+ |[\n;&])[ \t"]*([\w/.]*\/)?etcd(?![-\w/])/;

/** True if only variables name the directory, and the container starts a launcher, which may ignore them. */
function mayOverruleVariables(container: Container, pod: Pod): boolean {
  return !namesDirectory({ ...container, env: [] }, pod) && !CALLS_ETCD.test(getCommandLine(container).join(' '));
}

/** True if a Secret, or a ConfigMap that was not read, may set variables of etcd. */
function hasUnreadVariables({ envFrom = [] }: Container): boolean {
  return envFrom.some(({ prefix = '' }) => 'ETCD_'.startsWith(prefix));
}
