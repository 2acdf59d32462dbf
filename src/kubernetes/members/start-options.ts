import type { Container, Pod } from '../../objects/pod.ts';
import { getCommandLine, getLongRunningContainers, mayHideOptions } from '../../pods/containers.ts';
import { getEtcdOptions, UNKNOWN_VALUE } from '../../pods/etcd-options.ts';
import { toContainerSnapshot } from '../../pods/pod.ts';
import { ApiError, isTransient, orApiError } from '../api/api.ts';
import { applyConfigFile, type ReadConfigMap } from './config-file.ts';
import { getDataRetention, getEtcdContainers, isDataCertainlyEphemeral } from './data-retention.ts';
import { inlineConfigMaps, listConfigMapNames } from './etcd-settings.ts';
import type { LivePod } from './live-pod.ts';

/**
 * Returns the pod with the options that its ConfigMaps add. They may have changed since etcd started, so this is only
 * for a pod that is down or lost, whose refusal would keep etcd down.
 */
export async function readStartOptions(pod: LivePod, port: number, read: ReadConfigMap): Promise<LivePod> {
  const { object = {} } = pod;
  const results = await Promise.all(getLongRunningContainers(object.spec).map((one) => resolve(one, object, read)));
  const resolved = { ...pod, containers: results.map(({ container }) => container) };
  const members = getEtcdContainers(resolved, port);
  const isUnknown =
    results.some(({ container, isHidden }) => isHidden && members.includes(container)) ||
    ('inContainer' in getDataRetention(resolved, port) && !isDataCertainlyEphemeral(resolved, port));
  const containers = resolved.containers.map((one) =>
    isUnknown && members.includes(one) ? { ...one, etcd: { ...one.etcd, dataDir: UNKNOWN_VALUE } } : one,
  );
  const configured = await applyConfigFile({ ...pod, containers }, port, read);
  return { ...pod, containers: configured instanceof Error ? containers : configured.containers };
}

/** `isHidden` is true if something that was not read, or not understood, may name the data directory. */
async function resolve(container: Container, pod: Pod, read: ReadConfigMap) {
  const namesData = (one: Container) => ['data-dir', 'config-file'].some(getEtcdOptions(one, pod).getValue);
  const isWrapped = !namesData(container) && mayHideOptions({ ...container, envFrom: [] });
  const volumes = (isWrapped && pod.spec?.volumes) || [];
  const configMaps = new Map<string, Readonly<Record<string, string>>>();
  const failures = listConfigMapNames({ spec: { containers: [container], volumes } }).map(async (name) => {
    const found = await orApiError(read(name));
    if (found !== null && !(found instanceof ApiError)) configMaps.set(name, found.data ?? {});
    return found instanceof ApiError && isTransient(found);
  });
  const hasFailed = (await Promise.all(failures)).includes(true);
  const inlined = inlineConfigMaps({ container, pod, configMaps }, UNKNOWN_VALUE);
  // A script may name directories for other purposes, such as a restore. So it can't overrule the pod, and may name one.
  const started = namesData(container) ? { ...inlined, args: container.args ?? [] } : inlined;
  const isAmbiguous = started === inlined && String(inlined.args).split(/-data-dir|ETCD_DATA_DIR=/).length > 2;
  // Any other program than etcd may overrule `envFrom`.
  const callsEtcd = /^-|(\bexec |sh -\w+ |[\n;&])[ \t"]*([\w/.]*\/)?etcd(?![-\w/])/;
  const isLauncher = () => !namesData({ ...started, env: [] }) && !callsEtcd.test(getCommandLine(started).join(' '));
  const hasUnreadSource = () => started.envFrom?.some(({ prefix = '' }) => 'ETCD_'.startsWith(prefix));
  const isUnread = namesData(started) ? isWrapped && isLauncher() : hasUnreadSource();
  return { container: toContainerSnapshot(started, pod), isHidden: [hasFailed, isAmbiguous, isUnread].includes(true) };
}
