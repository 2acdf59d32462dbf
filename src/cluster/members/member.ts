import type { AnyObject } from '../../objects/metadata.ts';
import type { Container, Pod } from '../../objects/pod.ts';
import { stringsOf } from '../../text/json.ts';
import { getCommandLine, lastingContainers } from '../../pods/containers.ts';
import { toPodSnapshot, type PodSnapshot } from '../../pods/pod.ts';
import { isLabelledAsEtcd, looksLikeMember } from '../../pods/signs.ts';
import type { Stored } from '../api/api.ts';
import { isOfJob } from './pod-facts.ts';
import { settingsOf, type ConfigMaps, type EtcdSettings } from './etcd-settings.ts';

export interface Member {
  readonly pod: PodSnapshot;
  readonly object: Pod;
  /** The container that runs etcd. */
  readonly container: Container;
  readonly settings: EtcdSettings;
  /** The pod's owner, such as `StatefulSet/etcd`, or null if it has none. */
  readonly owner: string | null;
  /**
   * True if it has settings that only members have. False if it was guessed from its command, image, ports and
   * labels.
   */
  readonly certain: boolean;
}

/** True if the pod shows any sign of etcd. Errs towards true. */
export function mayRunEtcd(object: Pod): boolean {
  const pod = toPodSnapshot(object);
  return pod !== null && looksLikeMember(pod);
}

/**
 * Reduces a pod that runs no etcd to its metadata. Its labels are still needed to build a selector that excludes
 * it.
 */
export function narrowed(pod: Stored<Pod>): Stored<Pod> {
  return mayRunEtcd(pod) ? pod : { metadata: pod.metadata };
}

/** Returns the etcd member that a pod runs, or null if it runs none, whatever its labels say. */
export function memberIn(object: Pod, configMaps: ConfigMaps): Member | null {
  const pod = toPodSnapshot(object);
  // Pods of Jobs take snapshots or defragment; they are not members.
  if (pod === null || isOfJob(pod)) return null;
  const owner = ownerOf(object);
  const candidates = lastingContainers(object.spec)
    .filter((container) => !isProxy(container))
    .map((container) => {
      const settings = settingsOf(container, object, configMaps);
      return { pod, object, container, settings, owner, certain: isServer(container, settings) };
    });
  const certain = candidates.find((one) => one.certain);
  if (certain !== undefined || !isRestarted(object)) return certain ?? null;
  return candidates.find(({ container }) => seemsMember(container, pod)) ?? null;
}

/** Returns the labels of an object as a map that inherits no keys. */
export function labelsOf({ metadata }: AnyObject): Readonly<Record<string, string>> {
  return stringsOf(metadata?.labels);
}

/** Returns the pod's controller, or else its first owner, as `Kind/name`. */
function ownerOf(object: Pod): string | null {
  const owners = object.metadata?.ownerReferences ?? [];
  const owner = owners.find(({ controller }) => controller) ?? owners[0];
  return owner === undefined ? null : `${owner.kind}/${owner.name}`;
}

/**
 * True if the restart policy is Always. Other pods are mostly one-off tasks such as snapshots, though some
 * operators run members that way.
 */
function isRestarted(object: Pod): boolean {
  return (object.spec?.restartPolicy || 'Always') === 'Always';
}

const OF_SERVERS = [
  'listen-client-urls',
  'initial-advertise-peer-urls',
  'listen-peer-urls',
  'initial-cluster',
];

function isServer(container: Container, { text, hidden }: EtcdSettings): boolean {
  return (
    OF_SERVERS.some((name) => text(name) !== null) || (hidden !== null && startsEtcd(container))
  );
}

/** True for `etcd gateway` and `etcd grpc-proxy`, which forward requests and store nothing. */
function isProxy(container: Container): boolean {
  return /(^|[\s/])etcd\s+(gateway|grpc-proxy)\b/.test(commandOf(container));
}

/** True if there are at least two signs of a member. Clients and backups also use etcd's image, ports or labels. */
function seemsMember(container: Container, { labels }: PodSnapshot): boolean {
  const ports = new Set(container.ports?.map(({ containerPort }) => containerPort));
  const signs = [startsEtcd(container), ports.has(2379), ports.has(2380), isLabelledAsEtcd(labels)];
  return signs.filter(Boolean).length >= 2;
}

/** True if the container runs the etcd binary directly, not a wrapper that starts etcd in its own way. */
export function startsEtcd(container: Container): boolean {
  const command = commandOf(container);
  // An explicit command overrides the image's entrypoint.
  return command === ''
    ? /(^|\/)etcd(?![-\w])/.test(container.image ?? '')
    : /(^|[\s/])etcd(\s|$)/.test(command);
}

function commandOf(container: Container): string {
  return getCommandLine(container).join(' ');
}
