import { type LabelSelector, matchesLabels, type LabelRequirement } from '../kubernetes/guards/label-selector.ts';
import { compareNames } from '../text/compare-names.ts';
import type { ConfigSources } from '../pods/etcd-config/settings.ts';
import { getLabels, findMember, type Member } from '../kubernetes/members/member.ts';
import { getHeadlessSelector, getOperatorServiceName } from './operators.ts';
import { getInitialHosts, getPeerHosts, isSameHost } from './peers.ts';
import type { Service } from '../objects/kinds.ts';
import type { Pod } from '../objects/pod.ts';
import { POD_NAME_LABEL } from '../pods/labels.ts';

export interface DiscoveredCluster {
  /** Usually the name of the pods' owner; for an operator's pods, the name of their headless Service. */
  readonly name: string;
  readonly namespace: string;
  /** Sorted by pod name. */
  readonly members: readonly [Member, ...Member[]];
  /** A label selector for exactly these members; null if none can distinguish them from other pods. */
  readonly selector: LabelSelector | null;
}

/**
 * Finds the etcd clusters among all pods of one namespace, sorted by name. `services` are the headless Services of the
 * etcd pods that an operator manages.
 */
export function findClusters(
  pods: readonly Pod[],
  configMaps: ConfigSources,
  services: readonly Service[] = [],
): readonly DiscoveredCluster[] {
  const allMembers = findMembers(pods, configMaps);
  // A finished pod remains for a while next to its replacement, with the same labels. It does not count as a member,
  // but the cluster's selector is allowed to match it.
  const finished = allMembers.filter(({ pod }) => pod.phase === 'Failed' || pod.phase === 'Succeeded');
  const groups = groupMembers(allMembers.filter((member) => !finished.includes(member)));
  const groupsByName = Map.groupBy(groups, ([first]) => deriveClusterName(first));
  const clusters = groups.map((members) => {
    const [first] = members;
    const memberPods = new Set([...members, ...finished].map(({ object }) => object));
    const otherPodLabels = pods.filter((pod) => !memberPods.has(pod)).map(getLabels);
    const labels = members.map(({ pod }) => pod.labels);
    // If several clusters would get the same name, use the first pod's name instead.
    const name = groupsByName.get(deriveClusterName(first))?.length === 1 ? deriveClusterName(first) : first.pod.name;
    return {
      name,
      namespace: first.pod.namespace,
      members,
      selector: findServiceSelector(members, otherPodLabels, services) ?? buildSelector(labels, otherPodLabels),
    };
  });
  return clusters.toSorted((a, b) => compareNames(a.name, b.name));
}

/**
 * Returns the selector of the members' headless Service, narrowed to exclude the pods of Jobs. Returns null unless the
 * narrowed selector matches exactly the members.
 */
function findServiceSelector(
  members: DiscoveredCluster['members'],
  otherPodLabels: readonly Labels[],
  services: readonly Service[],
): LabelSelector | null {
  const name = getOperatorServiceName(members[0].object);
  const service = services.find(({ metadata }) => metadata?.name === name);
  const serviceSelector = service === undefined ? null : getHeadlessSelector(service);
  if (serviceSelector === null) return null;
  const selector = { ...serviceSelector, matchExpressions: [NOT_A_JOB] };
  const selects = (labels: Labels) => matchesLabels(selector, labels);
  return members.every(({ pod }) => selects(pod.labels)) && !otherPodLabels.some(selects) ? selector : null;
}

/** Returns the etcd members among the pods. */
export function findMembers(pods: readonly Pod[], configMaps: ConfigSources): readonly Member[] {
  return pods.flatMap((pod) => findMember(pod, configMaps) ?? []);
}

/**
 * Groups members into clusters. The owner alone is not enough, because one cluster may have several StatefulSets, or a
 * Deployment per member. So members are also grouped by an operator's Service and by the peers that they list.
 */
function groupMembers(members: readonly Member[]): readonly DiscoveredCluster['members'][] {
  const groups: [Member, ...Member[]][] = [];
  for (const member of members) {
    const related = groups.filter((group) => group.some((other) => belongTogether(member, other)));
    for (const group of related) groups.splice(groups.indexOf(group), 1);
    groups.push([member, ...related.flat()]);
  }
  return groups.map((group) => group.sort((a, b) => compareNames(a.pod.name, b.pod.name)));
}

function belongTogether(member: Member, other: Member): boolean {
  if (hasNoWorkloadOwner(member) && hasNoWorkloadOwner(other) && haveSameLabels(member, other)) return true;
  return (
    (shareOwnerOrService(member, other) && !haveDisjointPeers(member, other)) ||
    listsAsPeer(member, other) ||
    listsAsPeer(other, member)
  );
}

function shareOwnerOrService(member: Member, other: Member): boolean {
  const service = getOperatorServiceName(member.object);
  return (
    (member.owner !== null && member.owner === other.owner) ||
    (service !== null && service === getOperatorServiceName(other.object))
  );
}

/**
 * True if both members list peers and have none in common. Needed because vcluster gives all pods
 * the same owner.
 */
function haveDisjointPeers(member: Member, other: Member): boolean {
  const [memberPeers, otherPeers] = [getInitialHosts(member), getInitialHosts(other)];
  const bothListPeers = memberPeers.length > 1 && otherPeers.length > 1;
  return bothListPeers && !memberPeers.some((host) => otherPeers.some((peer) => isSameHost(peer, host)));
}

/** True for a pod without an owner, and for a static pod, whose owner is only its Node. */
function hasNoWorkloadOwner({ pod, owner }: Member): boolean {
  return pod.mirror || owner === null;
}

/**
 * True if the second pod has the labels of the first. Labels that differ between the members of one cluster, such as
 * the role label that etcd-guard sets, are ignored.
 */
function haveSameLabels({ pod }: Member, { pod: other }: Member): boolean {
  return getStableKeys([pod.labels]).every((key) => other.labels[key] === pod.labels[key]);
}

function listsAsPeer(member: Member, other: Member): boolean {
  const peers = getInitialHosts(member);
  return getPeerHosts(other).some((host) => peers.some((peer) => isSameHost(peer, host)));
}

function deriveClusterName({ pod, object, owner }: Member): string {
  const service = getOperatorServiceName(object);
  if (service !== null) return service;
  // The kubelet appends the node name to the name of a static pod.
  if (pod.mirror) return trimSuffix(pod.name, pod.nodeName);
  if (owner === null) return pod.name.replace(/-\d+$/, '');
  // Drop the hash, because a Deployment's ReplicaSet gets a new name with each rollout.
  return trimSuffix(owner.slice(owner.indexOf('/') + 1), pod.labels['pod-template-hash'] ?? null);
}

function trimSuffix(name: string, suffix: string | null): string {
  return suffix !== null && name.endsWith(`-${suffix}`) ? name.slice(0, -suffix.length - 1) : name;
}

type Labels = Readonly<Record<string, string>>;

/**
 * Excludes the pods of Jobs. Backup and upgrade Jobs often have the members' labels, and can start
 * at any time.
 */
export const NOT_A_JOB: LabelRequirement = { key: 'job-name', operator: 'DoesNotExist' };

const IN_A_STATEFUL_SET: LabelRequirement = { key: POD_NAME_LABEL, operator: 'Exists' };

/**
 * Returns the requirements that exclude helper pods, such as those of Jobs and of `helm test`. `overlappingLabels` are
 * the labels of the other pods that the selector matches so far.
 */
export function excludeHelperPods(
  memberLabels: readonly Labels[],
  overlappingLabels: readonly Labels[],
): readonly LabelRequirement[] {
  const hasPodName = (labels: Labels) => POD_NAME_LABEL in labels;
  const hasHelperPod = overlappingLabels.some((labels) => !hasPodName(labels) && !(NOT_A_JOB.key in labels));
  // The label is required only where it is needed, because pod templates lack it.
  return hasHelperPod && memberLabels.every(hasPodName) ? [NOT_A_JOB, IN_A_STATEFUL_SET] : [NOT_A_JOB];
}

/**
 * Builds a selector that matches the members and no other pod, or returns null if there is none.
 * The result does not depend on which members currently exist.
 */
export function buildSelector(
  memberLabels: readonly Labels[],
  otherPodLabels: readonly Labels[],
): LabelSelector | null {
  const common = getCommonLabels(memberLabels);
  const identifying = Object.entries(common).filter(([key]) => IDENTIFYING_LABEL.test(key));
  const candidates = [Object.fromEntries(identifying), common]
    .filter((labels) => Object.keys(labels).length > 0)
    .map((matchLabels) => {
      const overlapping = otherPodLabels.filter((labels) => matchesLabels({ matchLabels }, labels));
      return { matchLabels, matchExpressions: excludeHelperPods(memberLabels, overlapping) };
    });
  return (
    candidates.find((selector) => !otherPodLabels.some((labels) => matchesLabels(selector, labels))) ??
    narrowSelector(candidates.at(-1) ?? { matchExpressions: [NOT_A_JOB] }, memberLabels, otherPodLabels)
  );
}

/** Narrows the selector with `In` for the members' label values, and with `NotIn` for those of other pods. */
function narrowSelector(
  { matchLabels, matchExpressions }: LabelSelector,
  memberLabels: readonly Labels[],
  otherPodLabels: readonly Labels[],
): LabelSelector | null {
  const expressions = [...(matchExpressions ?? [])];
  // The selector must require at least one label to be present, or it would match unrelated pods that start later.
  let hasPositiveMatch = matchLabels !== undefined;
  let remaining = otherPodLabels.filter((labels) => matchesLabels({ matchLabels, matchExpressions }, labels));
  for (const requirement of listRequirements(memberLabels, remaining)) {
    const stillMatching = remaining.filter((labels) => matchesLabels({ matchExpressions: [requirement] }, labels));
    const isFirstPositive = !hasPositiveMatch && requirement.operator === 'In';
    if (stillMatching.length === remaining.length && !isFirstPositive) continue;
    expressions.push(requirement);
    hasPositiveMatch ||= isFirstPositive;
    remaining = stillMatching;
  }
  if (remaining.length > 0 || !hasPositiveMatch) return null;
  return { ...(matchLabels && { matchLabels }), matchExpressions: expressions };
}

function listRequirements(memberLabels: readonly Labels[], otherPodLabels: readonly Labels[]) {
  const required = getStableKeys(memberLabels)
    .filter((key) => memberLabels.every((labels) => key in labels))
    .map((key): LabelRequirement => ({ key, operator: 'In', values: listValues(key, memberLabels) }));
  // Exclude values and not keys, because a later version of a chart may give the members the same key.
  const excluded = getStableKeys(otherPodLabels).map((key): LabelRequirement => {
    const memberValues = listValues(key, memberLabels);
    const values = listValues(key, otherPodLabels).filter((value) => !memberValues.includes(value));
    return { key, operator: 'NotIn', values };
  });
  return [...required, ...excluded];
}

function listValues(key: string, labelSets: readonly Labels[]): readonly string[] {
  return [...new Set(labelSets.flatMap((labels) => labels[key] ?? []))].toSorted();
}

/** Matches the label keys that charts and operators use to identify an installation. */
const IDENTIFYING_LABEL =
  /(^|\/)(app|k8s-app|name|instance|component|component-name|part-of|release|cluster|controller)$|etcd/;

/**
 * Returns the labels that all members share and that survive upgrades, rescheduling and
 * replacement.
 */
function getCommonLabels([first = {}, ...rest]: readonly Labels[]): Labels {
  const common = getStableKeys([first]).filter((key) => rest.every((labels) => labels[key] === first[key]));
  return Object.fromEntries(common.map((key) => [key, first[key] ?? '']));
}

/** Matches the label keys whose values differ between members or change over time. */
const UNSTABLE_LABEL =
  /hash|revision|generation|version|chart|checksum|controller-uid|^statefulset\.kubernetes\.io\/|pod-index$|^topology\.kubernetes\.io\/|^etcd-guard\.io\//;

function getStableKeys(labelSets: readonly Labels[]): readonly string[] {
  const keys = new Set(labelSets.flatMap((labels) => Object.keys(labels)));
  return [...keys].filter((key) => !UNSTABLE_LABEL.test(key)).toSorted();
}

/** Returns the names of the etcd clusters among the pods, for shell completion. */
export function listEtcdNames(pods: readonly Pod[]): readonly string[] {
  return findClusters(pods, new Map()).map(({ name }) => name);
}
