import {
  type LabelSelector,
  matchesLabels,
  type LabelRequirement,
} from '../../cluster/guards/label-selector.ts';
import { byName } from '../../text/by-name.ts';
import type { ConfigMaps } from '../../cluster/members/etcd-settings.ts';
import { labelsOf, memberIn, type Member } from '../../cluster/members/member.ts';
import { initialHosts, peerHosts } from './peers.ts';
import type { Pod } from '../../objects/pod.ts';

export interface FoundCluster {
  /** Usually the name of the pods' owner. */
  readonly name: string;
  readonly namespace: string;
  /** Sorted by pod name. */
  readonly members: readonly [Member, ...Member[]];
  /** Null if no label selector can distinguish the members from other pods. */
  readonly selector: LabelSelector | null;
}

/** Finds the etcd clusters among all pods of one namespace, sorted by name. */
export function clustersIn(pods: readonly Pod[], configMaps: ConfigMaps): readonly FoundCluster[] {
  const found = membersIn(pods, configMaps);
  // A finished pod remains for a while next to its replacement, with the same labels.
  const ended = found.filter(({ pod }) => pod.phase === 'Failed' || pod.phase === 'Succeeded');
  const groups = groupMembers(found.filter((one) => !ended.includes(one)));
  const byOwner = Map.groupBy(groups, ([first]) => nameOf(first));
  const clusters = groups.map((members) => {
    const [first] = members;
    const own = new Set([...members, ...ended].map(({ object }) => object));
    const others = pods.filter((pod) => !own.has(pod)).map(labelsOf);
    const labels = members.map(({ pod }) => pod.labels);
    // If several clusters would get the same name, use the first pod's name instead.
    const name = byOwner.get(nameOf(first))?.length === 1 ? nameOf(first) : first.pod.name;
    return { name, namespace: first.pod.namespace, members, selector: selectorOf(labels, others) };
  });
  return clusters.toSorted((a, b) => byName(a.name, b.name));
}

/** Returns the etcd members among the pods. */
export function membersIn(pods: readonly Pod[], configMaps: ConfigMaps): readonly Member[] {
  return pods.flatMap((pod) => memberIn(pod, configMaps) ?? []);
}

/**
 * Groups members into clusters. Members belong together if they share an owner or list each other
 * as peers, because one cluster may have several StatefulSets, or a Deployment per member.
 */
function groupMembers(members: readonly Member[]): readonly FoundCluster['members'][] {
  const groups: [Member, ...Member[]][] = [];
  for (const member of members) {
    const near = groups.filter((group) => group.some((other) => belongTogether(member, other)));
    for (const group of near) groups.splice(groups.indexOf(group), 1);
    groups.push([member, ...near.flat()]);
  }
  return groups.map((group) => group.sort((a, b) => byName(a.pod.name, b.pod.name)));
}

function belongTogether(one: Member, other: Member): boolean {
  if (isOnItsOwn(one) && isOnItsOwn(other) && haveSameLabels(one, other)) return true;
  const haveOneOwner = one.owner !== null && one.owner === other.owner;
  return (haveOneOwner && !areStrangers(one, other)) || names(one, other) || names(other, one);
}

/**
 * True if both members list peers and have none in common. Needed because vcluster gives all pods
 * the same owner.
 */
function areStrangers(one: Member, other: Member): boolean {
  const [some, others] = [initialHosts(one), initialHosts(other)];
  const isKnown = some.length > 1 && others.length > 1;
  return isKnown && !some.some((host) => others.some((peer) => isSameHost(peer, host)));
}

/** True for a pod without an owner, and for a static pod, whose owner is only its Node. */
function isOnItsOwn({ pod, owner }: Member): boolean {
  return pod.mirror || owner === null;
}

/**
 * Compares only stable labels. The role label that the guard sets differs between members of one
 * cluster.
 */
function haveSameLabels({ pod: one }: Member, { pod: other }: Member): boolean {
  return stableKeys([one.labels]).every((key) => other.labels[key] === one.labels[key]);
}

function names(one: Member, other: Member): boolean {
  const peers = initialHosts(one);
  return peerHosts(other).some((host) => peers.some((peer) => isSameHost(peer, host)));
}

/** True if one host equals or extends the other: `etcd-0.etcd` matches `etcd-0.etcd.default.svc`. */
function isSameHost(one: string, other: string): boolean {
  return one === other || one.startsWith(`${other}.`) || other.startsWith(`${one}.`);
}

function nameOf({ pod, owner }: Member): string {
  // The kubelet appends the node name to the name of a static pod.
  if (pod.mirror) return withoutEnd(pod.name, pod.nodeName);
  if (owner === null) return pod.name.replace(/-\d+$/, '');
  // Drop the hash, because a Deployment's ReplicaSet gets a new name with each rollout.
  return withoutEnd(owner.slice(owner.indexOf('/') + 1), pod.labels['pod-template-hash'] ?? null);
}

function withoutEnd(name: string, end: string | null): string {
  return end !== null && name.endsWith(`-${end}`) ? name.slice(0, -end.length - 1) : name;
}

type Labels = Readonly<Record<string, string>>;

/**
 * Excludes the pods of Jobs. Backup and upgrade Jobs often have the members' labels, and can start
 * at any time.
 */
export const NO_JOB = doesNotExist('job-name');

/**
 * Builds a selector that matches the members and no other pod, or returns null if there is none.
 * The result does not depend on which members currently exist.
 */
export function selectorOf(
  members: readonly Labels[],
  others: readonly Labels[],
): LabelSelector | null {
  const common = commonLabels(members);
  const telling = Object.entries(common).filter(([key]) => TELLING.test(key));
  const all = [Object.fromEntries(telling), common]
    .filter((labels) => Object.keys(labels).length > 0)
    .map((matchLabels) => ({ matchLabels, matchExpressions: [NO_JOB] }));
  return (
    all.find((selector) => !others.some((labels) => matchesLabels(selector, labels))) ??
    withExpressions(all.at(-1) ?? { matchExpressions: [NO_JOB] }, members, others)
  );
}

/**
 * Narrows the selector with `In` requirements, and with `DoesNotExist` for labels that only other
 * pods have.
 */
function withExpressions(
  { matchLabels, matchExpressions }: LabelSelector,
  members: readonly Labels[],
  others: readonly Labels[],
): LabelSelector | null {
  const expressions = [...(matchExpressions ?? [])];
  let positive = matchLabels !== undefined;
  let left = others.filter((labels) => matchesLabels({ matchLabels, matchExpressions }, labels));
  for (const requirement of requirementsFor(members, left)) {
    const still = left.filter((labels) =>
      matchesLabels({ matchExpressions: [requirement] }, labels),
    );
    const isNeeded = !positive && requirement.operator === 'In';
    if (still.length === left.length && !isNeeded) continue;
    expressions.push(requirement);
    positive ||= isNeeded;
    left = still;
  }
  if (left.length > 0 || !positive) return null;
  return { ...(matchLabels && { matchLabels }), matchExpressions: expressions };
}

function requirementsFor(members: readonly Labels[], others: readonly Labels[]) {
  const valuesOf = (key: string) => members.flatMap((labels) => labels[key] ?? []);
  const everywhere = stableKeys(members).filter((key) => valuesOf(key).length === members.length);
  const elsewhere = stableKeys(others).filter((key) => valuesOf(key).length === 0);
  return [...everywhere.map((key) => isIn(key, valuesOf(key))), ...elsewhere.map(doesNotExist)];
}

function isIn(key: string, values: readonly string[]): LabelRequirement {
  return { key, operator: 'In', values: [...new Set(values)].toSorted() };
}

function doesNotExist(key: string): LabelRequirement {
  return { key, operator: 'DoesNotExist' };
}

/** Matches the label keys that charts and operators use to identify an installation. */
const TELLING =
  /(^|\/)(app|k8s-app|name|instance|component|component-name|part-of|release|cluster|controller)$|etcd/;

/**
 * Returns the labels that all members share and that survive upgrades, rescheduling and
 * replacement.
 */
function commonLabels([first = {}, ...rest]: readonly Labels[]): Labels {
  const common = stableKeys([first]).filter((key) => rest.every((one) => one[key] === first[key]));
  return Object.fromEntries(common.map((key) => [key, first[key] ?? '']));
}

const CHANGING =
  /hash|revision|generation|version|chart|checksum|controller-uid|^statefulset\.kubernetes\.io\/|pod-index$|^topology\.kubernetes\.io\/|^etcd-guard\.io\//;

function stableKeys(all: readonly Labels[]): readonly string[] {
  const keys = new Set(all.flatMap((labels) => Object.keys(labels)));
  return [...keys].filter((key) => !CHANGING.test(key)).toSorted();
}

export function etcdNames(pods: readonly Pod[]): readonly string[] {
  return clustersIn(pods, new Map()).map(({ name }) => name);
}
