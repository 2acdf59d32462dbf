import type { Metadata } from '../objects/metadata.ts';
import { parsePod, type Container, type ContainerStatus, type Pod } from '../objects/pod.ts';
import { nonEmpty, stringsOf } from '../text/json.ts';
import { lastingContainers, listContainerStatuses } from './containers.ts';
import { etcdOptionsOf } from './etcd-options.ts';
import { imageDefaultsOf } from './image-defaults.ts';
import { hasSignOfEtcd } from './signs.ts';
import { mountsIn, type Mount } from './volumes.ts';

/** A container as far as a guard reads it; ports without a usable number are left out. */
export interface ContainerSnapshot {
  readonly name: string;
  readonly ports: readonly number[];
  readonly etcd: EtcdOptions;
  /** It may be a member of an etcd. */
  readonly looksLikeEtcd: boolean;
  readonly mounts: readonly Mount[];
}

/** What a container tells its etcd, as it is written there; null: nothing. */
export interface EtcdOptions {
  readonly listenClientUrls: string | null;
  readonly dataDir: string | null;
  readonly walDir: string | null;
  readonly configFile: string | null;
  /** What paths are relative to; null: only the image knows. */
  readonly workingDir: string | null;
}

/** What the kubelet last said about one container; `unknown` when it said nothing readable. */
export interface ContainerStatusSnapshot {
  readonly name: string;
  readonly state: 'running' | 'waiting' | 'terminated' | 'unknown';
}

/**
 * The parts of a pod that a decision reads, each of the expected type whatever the source held.
 * `labels` and `annotations` inherit nothing, so no key finds a value that is not theirs.
 */
export interface PodSnapshot {
  readonly namespace: string;
  readonly name: string;
  readonly uid: string | null;
  readonly labels: Readonly<Record<string, string>>;
  readonly annotations: Readonly<Record<string, string>>;
  /** The controller that made it; null: none. */
  readonly owner: Readonly<Record<'apiVersion' | 'kind' | 'name' | 'uid', string>> | null;
  readonly terminating: boolean;
  readonly mirror: boolean;
  readonly nodeName: string | null;
  /** True only when a spec is there and names no node: a pod given without a spec says nothing. */
  readonly neverScheduled: boolean;
  readonly phase: string | null;
  /** Those that run as long as the pod does: native sidecars, too. */
  readonly containers: readonly ContainerSnapshot[];
  readonly containerStatuses: readonly ContainerStatusSnapshot[];
}

/** The kubelet's mark on the pod object of a static pod. */
export const MIRROR_ANNOTATION = 'kubernetes.io/config.mirror';

/** Parses a pod and returns its snapshot. Returns null if it has no name or no namespace. */
export function decodePod(value: unknown, defaultNamespace = ''): PodSnapshot | null {
  return toPodSnapshot(parsePod(value), defaultNamespace);
}

/** Returns the parts of a pod that a decision needs, or null if it has no name or no namespace. */
export function toPodSnapshot(pod: Pod, defaultNamespace = ''): PodSnapshot | null {
  const { metadata = {}, spec } = pod;
  const { name } = metadata;
  const namespace = metadata.namespace || defaultNamespace;
  if (!name || !namespace) return null;
  const annotations = stringsOf(metadata.annotations);
  const nodeName = nonEmpty(spec?.nodeName);
  return {
    namespace,
    name,
    uid: nonEmpty(metadata.uid),
    labels: stringsOf(metadata.labels),
    annotations,
    owner: ownerIn(metadata),
    terminating: nonEmpty(metadata.deletionTimestamp) !== null,
    mirror: annotations[MIRROR_ANNOTATION] !== undefined,
    nodeName,
    neverScheduled: spec !== undefined && nodeName === null,
    phase: nonEmpty(pod.status?.phase),
    containers: lastingContainers(spec).map((container) => containerOf(container, pod)),
    containerStatuses: listContainerStatuses(pod.status).map(containerStatusOf),
  };
}

/** Whether a pod of this phase is over for good. */
export function isFinished({ phase }: { readonly phase?: string | null | undefined }): boolean {
  return phase === 'Succeeded' || phase === 'Failed';
}

function ownerIn({ ownerReferences = [] }: Metadata): PodSnapshot['owner'] {
  const owner = ownerReferences.find(({ controller }) => controller);
  if (owner === undefined) return null;
  const { apiVersion, kind, name, uid } = owner;
  return { apiVersion, kind, name, uid };
}

function containerOf(container: Container, pod: Pod): ContainerSnapshot {
  const { text } = etcdOptionsOf(container, pod);
  const image = imageDefaultsOf(container);
  return {
    name: container.name,
    ports: (container.ports ?? []).flatMap(({ containerPort }) => containerPort ?? []),
    looksLikeEtcd: hasSignOfEtcd(container),
    etcd: {
      listenClientUrls: text('listen-client-urls'),
      dataDir: text('data-dir') ?? image.dataDir,
      walDir: text('wal-dir'),
      configFile: text('config-file'),
      workingDir: nonEmpty(container.workingDir) ?? image.workingDir,
    },
    mounts: mountsIn(container, pod),
  };
}

/** Running first: a status that claims two states at once must not make a member look dead. */
const STATES = ['running', 'waiting', 'terminated'] as const;

function containerStatusOf({ name, state }: ContainerStatus): ContainerStatusSnapshot {
  return { name, state: STATES.find((key) => state?.[key] !== undefined) ?? 'unknown' };
}
