import type { V1Container, V1PodSpec, V1StatefulSetSpec } from '@kubernetes/client-node';
import assert from 'node:assert/strict';

const BUSYBOX_IMAGE = 'busybox:1.37-musl';

/** How a scenario's StatefulSet differs from that of deploy/etcd. */
export interface Variant {
  /** Adds a container that can kill etcd and damage its files. */
  readonly sidecar?: boolean;
  /** Starts etcd by test/fixtures/repairs/start.sh. */
  readonly scripted?: boolean;
  /** Puts `sh` and `cat` into the PATH of etcd's container, as Bitnami's image has them. */
  readonly shell?: boolean;
  /** Sets the initial cluster state with a flag instead of a variable. */
  readonly stateByFlag?: boolean;
  readonly env?: Readonly<Record<string, string>>;
  /** Gives each member a second PVC. */
  readonly secondVolume?: { readonly name: string; readonly mountPath: string };
  /** Mounts this ConfigMap in etcd's container. */
  readonly configMap?: { readonly name: string; readonly mountPath: string };
  readonly withoutProbes?: readonly ('livenessProbe' | 'readinessProbe' | 'startupProbe')[];
  readonly container?: Partial<V1Container>;
  readonly pod?: Partial<V1PodSpec>;
  readonly set?: Partial<V1StatefulSetSpec>;
}

/** With this interval, new writes are only in the WAL. */
export const RARE_COMMITS = { ETCD_BACKEND_BATCH_INTERVAL: '1h' };

export function applyVariant(set: V1StatefulSetSpec, variant: Variant): void {
  const pod = set.template.spec;
  const etcd = pod?.containers[0];
  assert.ok(pod && etcd);
  speedUp(pod, etcd);
  setEnv(etcd, variant.env ?? {});
  for (const probe of variant.withoutProbes ?? []) delete etcd[probe];
  if (variant.stateByFlag) setStateByFlag(etcd);
  if (variant.secondVolume) addVolume(set, etcd, variant.secondVolume);
  addToPod(pod, etcd, variant);
  Object.assign(etcd, variant.container);
  Object.assign(pod, variant.pod);
  Object.assign(set, variant.set);
}

function addToPod(pod: V1PodSpec, etcd: V1Container, variant: Variant): void {
  if (variant.configMap) mountConfigMap(pod, etcd, variant.configMap);
  if (variant.sidecar) addSidecar(pod, etcd);
  if (variant.scripted) startByScript(pod, etcd);
  if (variant.shell) addShell(pod, etcd);
}

/** Probes come sooner, a member that ignores SIGTERM is killed sooner, and all members fit on two CPUs. */
function speedUp(pod: V1PodSpec, etcd: V1Container): void {
  const { readinessProbe, startupProbe, resources } = etcd;
  assert.ok(readinessProbe && startupProbe && resources?.requests);
  readinessProbe.periodSeconds = 2;
  startupProbe.periodSeconds = 2;
  pod.terminationGracePeriodSeconds = 2;
  resources.requests['cpu'] = '20m';
}

export function setEnv(container: V1Container, values: Readonly<Record<string, string>>): void {
  const kept = (container.env ?? []).filter(({ name }) => !(name in values));
  container.env = [...kept, ...Object.entries(values).map(([name, value]) => ({ name, value }))];
}

function setStateByFlag(etcd: V1Container): void {
  etcd.env = (etcd.env ?? []).filter(({ name }) => name !== 'ETCD_INITIAL_CLUSTER_STATE');
  etcd.args = ['--initial-cluster-state=new'];
}

function addVolume(set: V1StatefulSetSpec, etcd: V1Container, mount: { name: string; mountPath: string }): void {
  const spec = set.volumeClaimTemplates?.[0]?.spec;
  assert.ok(spec);
  set.volumeClaimTemplates?.push({ metadata: { name: mount.name }, spec });
  etcd.volumeMounts?.push(mount);
}

function mountConfigMap(pod: V1PodSpec, etcd: V1Container, mount: { name: string; mountPath: string }): void {
  pod.volumes = [...(pod.volumes ?? []), { name: mount.name, configMap: { name: mount.name } }];
  etcd.volumeMounts?.push(mount);
}

function addSidecar(pod: V1PodSpec, etcd: V1Container): void {
  pod.shareProcessNamespace = true;
  pod.containers.push(buildBusybox('sidecar', ['sleep', '86400'], etcd));
}

function startByScript(pod: V1PodSpec, etcd: V1Container): void {
  pod.volumes = [
    ...(pod.volumes ?? []),
    { name: 'shell', emptyDir: {} },
    { name: 'scripts', configMap: { name: 'scripts', defaultMode: 0o755 } },
  ];
  etcd.command = ['/scripts/start.sh'];
  etcd.volumeMounts?.push({ name: 'shell', mountPath: '/shell' }, { name: 'scripts', mountPath: '/scripts' });
  pod.initContainers = [buildBusybox('shell', ['cp', '/bin/busybox', '/shell'], etcd)];
}

function addShell(pod: V1PodSpec, etcd: V1Container): void {
  const copy = 'for name in sh cat; do /bin/busybox cp /bin/busybox /usr/local/sbin/$name; done';
  pod.volumes = [...(pod.volumes ?? []), { name: 'programs', emptyDir: {} }];
  etcd.volumeMounts?.push({ name: 'programs', mountPath: '/usr/local/sbin' });
  pod.initContainers = [...(pod.initContainers ?? []), buildBusybox('programs', ['sh', '-c', copy], etcd)];
}

/** It has the restrictions and the mounts that etcd's container has so far. */
function buildBusybox(name: string, words: readonly string[], etcd: V1Container): V1Container {
  const { securityContext = {}, volumeMounts = [] } = structuredClone(etcd);
  return { name, image: BUSYBOX_IMAGE, command: ['/bin/busybox', ...words], securityContext, volumeMounts };
}
