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
  /** That of etcd. */
  readonly container: Container;
  readonly settings: EtcdSettings;
  /** `StatefulSet/etcd`; null: it was made by hand. */
  readonly owner: string | null;
  /** It has settings that only members have; else it is taken for one by its command, image, ports and labels. */
  readonly certain: boolean;
}

/** Whether more than a pod's labels is worth keeping; rather too often than not. */
export function mayRunEtcd(object: Pod): boolean {
  const pod = toPodSnapshot(object);
  return pod !== null && looksLikeMember(pod);
}

/** Keeps only the labels of pods that run no etcd: they tell the members from them. */
export function narrowed(pod: Stored<Pod>): Stored<Pod> {
  return mayRunEtcd(pod) ? pod : { metadata: pod.metadata };
}

/** Finds the member in a pod; null: it runs none, whatever its labels say. */
export function memberIn(object: Pod, configMaps: ConfigMaps): Member | null {
  const pod = toPodSnapshot(object);
  // Pods of Jobs take snapshots or defragment, and end.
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

/** Reads the labels of any object. */
export function labelsOf({ metadata }: AnyObject): Readonly<Record<string, string>> {
  return stringsOf(metadata?.labels);
}

/** The controller of a pod, or else whatever is named as its owner. */
function ownerOf(object: Pod): string | null {
  const owners = object.metadata?.ownerReferences ?? [];
  const owner = owners.find(({ controller }) => controller) ?? owners[0];
  return owner === undefined ? null : `${owner.kind}/${owner.name}`;
}

/** Whether its containers are restarted. Most other pods take a snapshot and end, though some operators run members so. */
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

/** `etcd gateway` and `etcd grpc-proxy` pass requests on, and keep nothing. */
function isProxy(container: Container): boolean {
  return /(^|[\s/])etcd\s+(gateway|grpc-proxy)\b/.test(commandOf(container));
}

/** Two signs are needed: images, ports and labels of etcd are on its clients and backups too. */
function seemsMember(container: Container, { labels }: PodSnapshot): boolean {
  const ports = new Set(container.ports?.map(({ containerPort }) => containerPort));
  const signs = [startsEtcd(container), ports.has(2379), ports.has(2380), isLabelledAsEtcd(labels)];
  return signs.filter(Boolean).length >= 2;
}

/** Whether it runs etcd itself, and no program that starts one in its own way. */
export function startsEtcd(container: Container): boolean {
  const command = commandOf(container);
  // An image that is told another command runs that.
  return command === ''
    ? /(^|\/)etcd(?![-\w])/.test(container.image ?? '')
    : /(^|[\s/])etcd(\s|$)/.test(command);
}

function commandOf(container: Container): string {
  return getCommandLine(container).join(' ');
}
