import type { Json } from '../../text/json.ts';
import {
  type LabelSelector,
  matchesLabels,
  type LabelRequirement,
} from '../../cluster/guards/label-selector.ts';
import { byName } from '../../text/by-name.ts';
import type { ConfigMaps } from '../../cluster/members/etcd-settings.ts';
import { labelsOf, memberIn, type Member } from '../../cluster/members/member.ts';
import { initialHosts, peerHosts } from './peers.ts';

export interface FoundCluster {
  /** That of what owns its pods. */
  readonly name: string;
  readonly namespace: string;
  /** By the pods' names. */
  readonly members: readonly [Member, ...Member[]];
  /** null: by their labels they can't be told from other pods. */
  readonly selector: LabelSelector | null;
}

/** All etcd clusters of one namespace, by name; `pods` are all that it has. */
export function clustersIn(pods: readonly Json[], configMaps: ConfigMaps): readonly FoundCluster[] {
  const found = membersIn(pods, configMaps);
  // What has ended stays for a while beside the pod that replaces it, with the same labels.
  const ended = found.filter(({ pod }) => pod.phase === 'Failed' || pod.phase === 'Succeeded');
  const groups = groupMembers(found.filter((one) => !ended.includes(one)));
  const byOwner = Map.groupBy(groups, ([first]) => nameOf(first));
  const clusters = groups.map((members) => {
    const [first] = members;
    const own = new Set([...members, ...ended].map(({ object }) => object));
    const others = pods.filter((pod) => !own.has(pod)).map(labelsOf);
    const labels = members.map(({ pod }) => pod.labels);
    // Its owner, or another one of that name, may have several.
    const name = byOwner.get(nameOf(first))?.length === 1 ? nameOf(first) : first.pod.name;
    return { name, namespace: first.pod.namespace, members, selector: selectorOf(labels, others) };
  });
  return clusters.toSorted((a, b) => byName(a.name, b.name));
}

/** Those of the pods that run a member of any etcd. */
export function membersIn(pods: readonly Json[], configMaps: ConfigMaps): readonly Member[] {
  return pods.flatMap((pod) => memberIn(pod, configMaps) ?? []);
}

/**
 * Those that one thing owns belong together, and so do those that name each other as peers: one cluster may
 * have several StatefulSets, or a Deployment for each member.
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

/** Whether both are told of peers, and have none in common: vcluster gives all pods one owner. */
function areStrangers(one: Member, other: Member): boolean {
  const [some, others] = [initialHosts(one), initialHosts(other)];
  const isKnown = some.length > 1 && others.length > 1;
  return isKnown && !some.some((host) => others.some((peer) => isSameHost(peer, host)));
}

/** Static pods are owned by their Nodes, and those of one kind are one control plane's. */
function isOnItsOwn({ pod, owner }: Member): boolean {
  return pod.mirror || owner === null;
}

/** As far as they stay: the role that the guard itself writes on each pod tells members apart, not clusters. */
function haveSameLabels({ pod: one }: Member, { pod: other }: Member): boolean {
  return stableKeys([one.labels]).every((key) => other.labels[key] === one.labels[key]);
}

function names(one: Member, other: Member): boolean {
  const peers = initialHosts(one);
  return peerHosts(other).some((host) => peers.some((peer) => isSameHost(peer, host)));
}

/** `etcd-0.etcd` is also `etcd-0.etcd.default.svc`. */
function isSameHost(one: string, other: string): boolean {
  return one === other || one.startsWith(`${other}.`) || other.startsWith(`${one}.`);
}

function nameOf({ pod, owner }: Member): string {
  // The kubelet puts the Node's name behind that of a static pod.
  if (pod.mirror) return withoutEnd(pod.name, pod.nodeName);
  if (owner === null) return pod.name.replace(/-\d+$/, '');
  // A Deployment's ReplicaSet has another name after each change.
  return withoutEnd(owner.slice(owner.indexOf('/') + 1), pod.labels['pod-template-hash'] ?? null);
}

function withoutEnd(name: string, end: string | null): string {
  return end !== null && name.endsWith(`-${end}`) ? name.slice(0, -end.length - 1) : name;
}

type Labels = Readonly<Record<string, string>>;

/** Backups and upgrades are Jobs, mostly with the labels of the members, and may come at any time. */
export const NO_JOB = doesNotExist('job-name');

/**
 * Selects the members and none of the others; null: no label tells them apart. Says the same whichever of the
 * members are there.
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

/** Selects by one of several values, or by labels that only the others have. */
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

/** Labels by which charts and operators tell one installation from another. */
const TELLING =
  /(^|\/)(app|k8s-app|name|instance|component|component-name|part-of|release|cluster|controller)$|etcd/;

/** What all members have alike, and keep when they are upgraded, moved or replaced. */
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

export function etcdNames(pods: readonly Json[]): readonly string[] {
  return clustersIn(pods, new Map()).map(({ name }) => name);
}
