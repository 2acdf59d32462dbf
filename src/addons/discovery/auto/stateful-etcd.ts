import type { KubernetesObject, Stored } from '../../../kubernetes/api/api.ts';
import { LabelIndex } from '../../../kubernetes/guards/label-index.ts';
import { matchesLabels, type LabelSelector } from '../../../kubernetes/guards/label-selector.ts';
import { labelSelector } from '../../../kubernetes/guards/schema.ts';
import { findCondition, toLivePod, getMemberPort } from '../../../kubernetes/members/live-pod.ts';
import type { StatefulSet } from '../../../objects/kinds.ts';
import type { Pod } from '../../../objects/pod.ts';
import { NOT_A_JOB, buildSelector } from '../clusters.ts';
import { getLabels, mayRunEtcd } from '../../../kubernetes/members/member.ts';

/** A StatefulSet that may run an etcd. */
export interface StatefulEtcd {
  readonly object: Stored<StatefulSet>;
  readonly replicas: number;
  readonly selector: LabelSelector;
  readonly template: Pod;
  /** In reverse order, since a rollout begins with the last pod. */
  readonly pods: readonly Stored<Pod>[];
  /** Returns the other pods of the namespace, and the templates of other StatefulSets, that a selector matches. */
  readonly selectOthers: (selector: LabelSelector) => readonly Pod[];
}

/**
 * Returns the StatefulSets of a namespace that may run etcd, each with its pods. An owner reference can be forged, so a
 * pod's name has to match too.
 */
export function findStatefulEtcds(
  sets: readonly Stored<StatefulSet>[],
  namespacePods: readonly Stored<Pod>[],
) {
  const templates = new Map(sets.map((set) => [set, getTemplatePod(set)]));
  const index = new LabelIndex<Pod>([...namespacePods, ...templates.values()]);
  const podsByName = Map.groupBy(namespacePods, (pod) => pod.metadata.name.replace(/-\d+$/, ''));
  const etcdTemplates = [...templates].filter(([, template]) => mayRunEtcd(template));
  return etcdTemplates.map(([object, template]): StatefulEtcd => {
    const { name, uid } = object.metadata;
    const pods = (podsByName.get(name) ?? []).filter((pod) => isOwnedBy(pod, uid)).toReversed();
    const own = new Set([template, ...pods]);
    return {
      object,
      replicas: object.spec?.replicas ?? 1,
      selector: labelSelector.safeParse(object.spec?.selector).data ?? {},
      template,
      pods,
      selectOthers: (selector) => index.select(selector).filter((pod) => !own.has(pod)),
    };
  });
}

export function mayBeEtcd(set: Stored<StatefulSet>): boolean {
  return mayRunEtcd(getTemplatePod(set));
}

/** Strips a StatefulSet that runs no etcd down to its identity and its pods' labels, to save memory while a list is paged. */
export function stripSetUnlessEtcd(set: Stored<StatefulSet>): Stored<StatefulSet> {
  if (mayBeEtcd(set)) return set;
  const { name, namespace = '', uid, resourceVersion } = set.metadata;
  const template = { metadata: { labels: set.spec?.template?.metadata?.labels ?? {} } };
  return { metadata: { name, namespace, uid, resourceVersion }, spec: { template } };
}

/** Returns the StatefulSet's template as a pod with the StatefulSet's name. */
function getTemplatePod({ metadata: { name, namespace = '' }, spec }: Stored<StatefulSet>): Pod {
  return { ...spec?.template, metadata: { ...spec?.template?.metadata, name, namespace } };
}

export function isOwnedBy({ metadata }: KubernetesObject, uid: string): boolean {
  return (metadata.ownerReferences ?? []).some((owner) => owner.uid === uid);
}

/** True if all replicas exist and are Ready. */
export function areAllPodsReady({ pods, replicas }: StatefulEtcd): boolean {
  const ready = pods.filter((pod) => findCondition(pod, 'Ready')?.status === 'True');
  return pods.length === replicas && ready.length === replicas;
}

/** Returns the port of each pod that a guard without `members.port` connects to. */
export function getPodPorts({ pods }: StatefulEtcd): readonly number[] {
  return pods
    .flatMap((pod) => toLivePod(pod) ?? [])
    .map((pod) => getMemberPort({ members: {} }, pod));
}

/** Returns the pods as they will be after a rollout of the current template. */
export function buildPodsAfterRollout({ pods, template }: StatefulEtcd): readonly Pod[] {
  return pods.map((pod) => ({ ...pod, spec: { ...pod.spec, ...template.spec } }));
}

/** True if the selector matches the StatefulSet's pods and template, and no other pods. */
export function selectsExactly(selector: LabelSelector, etcd: StatefulEtcd): boolean {
  const selects = (labels: Readonly<Record<string, string>>) => matchesLabels(selector, labels);
  return getOwnLabels(etcd).every(selects) && etcd.selectOthers(selector).length === 0;
}

/**
 * Builds the guard's selector from the StatefulSet's, which is immutable. Narrows it only if it also matches other pods.
 * Returns null if no selector tells them apart.
 */
export function buildGuardSelector(etcd: StatefulEtcd): LabelSelector | null {
  const { matchLabels, matchExpressions = [] } = etcd.selector;
  const overlappingLabels = etcd.selectOthers(etcd.selector).map(getLabels);
  const additions = [null, buildSelector(getOwnLabels(etcd), overlappingLabels)];
  const selectors = additions.map((addition) => ({
    matchLabels: { ...matchLabels, ...addition?.matchLabels },
    matchExpressions: [...matchExpressions, ...(addition?.matchExpressions ?? [NOT_A_JOB])],
  }));
  return selectors.find((selector) => selectsExactly(selector, etcd)) ?? null;
}

function getOwnLabels({ template, pods }: StatefulEtcd) {
  return [template, ...pods].map(getLabels);
}
