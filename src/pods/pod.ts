import type { Metadata } from '../objects/metadata.ts';
import { parsePod, type Container, type ContainerStatus, type Pod } from '../objects/pod.ts';
import { nonEmpty, toStringMap } from '../text/json.ts';
import { getLongRunningContainers, listContainerStatuses, mayChangeDirectory, mayHideOptions } from './containers.ts';
import { guessEtcdOptions } from './etcd-config/options.ts';
import { getEtcdPaths, getMemberName } from './etcd-config/paths.ts';
import { onlyIdles } from './idle.ts';
import { getImageDefaults, startsEtcdByImage } from './etcd-config/image-defaults.ts';
import { hasSignOfEtcd } from './signs.ts';
import { getMounts, type Mount } from './volumes.ts';

/** The parts of a container that etcd-guard needs. Ports without a number are left out. */
export interface ContainerSnapshot {
  readonly name: string;
  readonly ports: readonly number[];
  readonly etcd: EtcdOptions;
  /** True if the container may run an etcd member. */
  readonly looksLikeEtcd: boolean;
  /** True if `envFrom`, a script or a launcher may give etcd options that `etcd` lacks. */
  readonly mayHideOptions: boolean;
  /** Set if the container's whole command only waits, so that it starts no etcd. */
  readonly onlyIdles?: true;
  /** Set if the script of the container's image starts etcd, so that the pod needs no option of etcd. */
  readonly startsEtcdByImage?: true;
  readonly mounts: readonly Mount[];
}

/** The etcd options of a container, as written in the pod. Null means not set. */
export interface EtcdOptions {
  readonly listenClientUrls: string | null;
  readonly listenPeerUrls: string | null;
  readonly dataDir: string | null;
  /** The member's name, after which the default data directory is named. Read only if the pod sets no directory. */
  readonly name?: string | null;
  readonly walDir: string | null;
  readonly configFile: string | null;
  /** The base directory of relative paths. Null if it is unknown. */
  readonly workingDir: string | null;
}

/** The state that the kubelet last reported for a container, or `unknown` if it reported none. */
export interface ContainerStatusSnapshot {
  readonly name: string;
  readonly state: 'running' | 'waiting' | 'terminated' | 'unknown';
}

/**
 * The parts of a pod that a decision needs. `labels` and `annotations` inherit no keys from Object.prototype, so any
 * key is safe to look up.
 */
export interface PodSnapshot {
  readonly namespace: string;
  readonly name: string;
  readonly uid: string | null;
  readonly labels: Readonly<Record<string, string>>;
  readonly annotations: Readonly<Record<string, string>>;
  /** The pod's controller, or null if it has none. */
  readonly owner: Readonly<Record<'apiVersion' | 'kind' | 'name' | 'uid', string>> | null;
  readonly terminating: boolean;
  /** True if this is the mirror pod of a static pod. */
  readonly mirror: boolean;
  readonly nodeName: string | null;
  /** True if the pod has a spec that names no node. False for a pod without a spec. */
  readonly neverScheduled: boolean;
  readonly phase: string | null;
  /** The regular containers and the native sidecars. */
  readonly containers: readonly ContainerSnapshot[];
  readonly containerStatuses: readonly ContainerStatusSnapshot[];
}

/** The annotation that the kubelet puts on the mirror pod of a static pod. */
export const MIRROR_ANNOTATION = 'kubernetes.io/config.mirror';

/** Parses a pod and returns its snapshot. Returns null if it has no name or no namespace. */
export function parsePodSnapshot(value: unknown, defaultNamespace = ''): PodSnapshot | null {
  return toPodSnapshot(parsePod(value), defaultNamespace);
}

/** Returns the parts of a pod that a decision needs, or null if it has no name or no namespace. */
export function toPodSnapshot(pod: Pod, defaultNamespace = ''): PodSnapshot | null {
  const { metadata = {}, spec } = pod;
  const { name } = metadata;
  const namespace = metadata.namespace || defaultNamespace;
  if (!name || !namespace) return null;
  const annotations = toStringMap(metadata.annotations);
  const nodeName = nonEmpty(spec?.nodeName);
  return {
    namespace,
    name,
    uid: nonEmpty(metadata.uid),
    labels: toStringMap(metadata.labels),
    annotations,
    owner: findController(metadata),
    terminating: nonEmpty(metadata.deletionTimestamp) !== null,
    mirror: annotations[MIRROR_ANNOTATION] !== undefined,
    nodeName,
    neverScheduled: spec !== undefined && nodeName === null,
    phase: nonEmpty(pod.status?.phase),
    containers: getLongRunningContainers(spec).map((container) => toContainerSnapshot(container, pod)),
    containerStatuses: listContainerStatuses(pod.status).map(toStatusSnapshot),
  };
}

/** True if the phase is terminal. */
export function isFinished({ phase }: { readonly phase?: string | null | undefined }): boolean {
  return phase === 'Succeeded' || phase === 'Failed';
}

/** True if something would make the pod anew. The syncer of a virtual cluster gives its pods to a Service. */
export function hasController({ owner }: PodSnapshot): boolean {
  return owner !== null && owner.kind !== 'Service';
}

export function findController({ ownerReferences = [] }: Metadata): PodSnapshot['owner'] {
  const owner = ownerReferences.find(({ controller }) => controller);
  if (owner === undefined) return null;
  const { apiVersion, kind, name, uid } = owner;
  return { apiVersion, kind, name, uid };
}

export function toContainerSnapshot(container: Container, pod: Pod): ContainerSnapshot {
  const { getValue: getOption } = guessEtcdOptions(container, pod);
  const { dataDir, walDir, configFile } = getEtcdPaths(container, pod);
  const name = dataDir === null ? getMemberName(container, pod) : null;
  const imageDefaults = getImageDefaults(container);
  return {
    name: container.name,
    ports: (container.ports ?? []).flatMap(({ containerPort }) => containerPort ?? []),
    looksLikeEtcd: hasSignOfEtcd(container),
    mayHideOptions: mayHideOptions(container),
    ...(onlyIdles(container) && { onlyIdles: true }),
    ...(startsEtcdByImage(container) && { startsEtcdByImage: true }),
    etcd: {
      listenClientUrls: getOption('listen-client-urls'),
      listenPeerUrls: getOption('listen-peer-urls'),
      dataDir: dataDir ?? imageDefaults.dataDir,
      ...(name !== null && { name }),
      walDir,
      configFile,
      workingDir: mayChangeDirectory(container) ? null : (nonEmpty(container.workingDir) ?? imageDefaults.workingDir),
    },
    mounts: getMounts(container, pod),
  };
}

/** `running` comes first, so that a status with two states does not make a member look dead. */
const STATES = ['running', 'waiting', 'terminated'] as const;

function toStatusSnapshot({ name, state }: ContainerStatus): ContainerStatusSnapshot {
  return { name, state: STATES.find((key) => state?.[key] !== undefined) ?? 'unknown' };
}
