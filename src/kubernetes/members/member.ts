import type { AnyObject } from '../../objects/metadata.ts';
import type { Container, Pod } from '../../objects/pod.ts';
import { toStringMap } from '../../text/json.ts';
import { getCommandLine, getLongRunningContainers, startsEtcdDirectly } from '../../pods/containers.ts';
import { toPodSnapshot, type PodSnapshot } from '../../pods/pod.ts';
import { isLabelledAsEtcd, looksLikeMember } from '../../pods/signs.ts';
import type { Stored } from '../api/api.ts';
import { isJobPod } from './pod-facts.ts';
import { startsEtcdByImage } from '../../pods/etcd-config/image-defaults.ts';
import { guessEtcdSettings, type ConfigSources, type EtcdSettings } from '../../pods/etcd-config/settings.ts';

/** An etcd member, as recognised from the spec of its pod. */
export interface Member {
  readonly pod: PodSnapshot;
  /** The Pod object from which `pod` was derived. */
  readonly object: Pod;
  /** The container that runs etcd. */
  readonly container: Container;
  readonly settings: EtcdSettings;
  /** The pod's owner, such as `StatefulSet/etcd`, or null if it has none. */
  readonly owner: string | null;
  /**
   * True if the container has settings that only members have, or an image whose script starts one. False if
   * membership was guessed from its command, image, ports and labels.
   */
  readonly isCertainlyMember: boolean;
}

/** True if the pod shows any sign of etcd. Errs towards true. */
export function mayRunEtcd(object: Pod): boolean {
  const pod = toPodSnapshot(object);
  return pod !== null && looksLikeMember(pod);
}

/**
 * Drops a pod's managed fields. If the pod shows no sign of etcd, also drops its spec, status and annotations. Its
 * labels are kept, because they are needed to build a selector that excludes the pod.
 */
export function stripUnlessEtcd(pod: Stored<Pod>): Stored<Pod> {
  const { managedFields: _managedFields, ...metadata } = pod.metadata;
  if (mayRunEtcd(pod)) return { ...pod, metadata };
  const { annotations: _annotations, ...identity } = metadata;
  return { metadata: identity };
}

/** Returns the etcd member that a pod runs, or null if it runs none. Labels alone don't make a pod a member. */
export function findMember(object: Pod, configMaps: ConfigSources): Member | null {
  const pod = toPodSnapshot(object);
  // Pods of Jobs take snapshots or defragment; they are not members.
  if (pod === null || isJobPod(pod)) return null;
  const owner = formatOwner(object);
  const candidates = getLongRunningContainers(object.spec)
    .filter((container) => !isProxy(container))
    .map((container) => {
      const settings = guessEtcdSettings(container, object, configMaps);
      return {
        pod,
        object,
        container,
        settings,
        owner,
        isCertainlyMember: isServer(container, settings),
      };
    });
  const certainMember = candidates.find((candidate) => candidate.isCertainlyMember);
  if (certainMember !== undefined || !restartsAlways(object)) return certainMember ?? null;
  return candidates.find(({ container }) => hasMemberSigns(container, pod)) ?? null;
}

/** Returns the labels of an object as a map that inherits no keys. */
export function getLabels({ metadata }: AnyObject): Readonly<Record<string, string>> {
  return toStringMap(metadata?.labels);
}

/** Returns the pod's controller, or else its first owner, as `Kind/name`. */
function formatOwner(object: Pod): string | null {
  const owners = object.metadata?.ownerReferences ?? [];
  const owner = owners.find(({ controller }) => controller) ?? owners[0];
  return owner === undefined ? null : `${owner.kind}/${owner.name}`;
}

/**
 * True if the restart policy is Always. Pods with another policy are mostly one-off tasks such as snapshots, though
 * some operators run members in such pods.
 */
function restartsAlways(object: Pod): boolean {
  return (object.spec?.restartPolicy || 'Always') === 'Always';
}

const SERVER_OPTIONS = ['listen-client-urls', 'initial-advertise-peer-urls', 'listen-peer-urls', 'initial-cluster'];

function isServer(container: Container, { getValue, unreadableConfigFile }: EtcdSettings): boolean {
  return (
    SERVER_OPTIONS.some((name) => getValue(name) !== null) ||
    startsEtcdByImage(container) ||
    (unreadableConfigFile !== null && startsEtcdDirectly(container))
  );
}

/** True for `etcd gateway` and `etcd grpc-proxy`, which forward requests and store nothing. */
function isProxy(container: Container): boolean {
  return /(^|[\s/])etcd\s+(gateway|grpc-proxy)\b/.test(getCommandLine(container).join(' '));
}

/**
 * True if there are at least two signs of a member, since clients and backups also use etcd's image, ports or labels.
 */
function hasMemberSigns(container: Container, { labels }: PodSnapshot): boolean {
  const ports = new Set(container.ports?.map(({ containerPort }) => containerPort));
  const signs = [startsEtcdDirectly(container), ports.has(2379), ports.has(2380), isLabelledAsEtcd(labels)];
  return signs.filter(Boolean).length >= 2;
}
