import { getQuorumSize } from '../../decision/cluster-view.ts';
import type { KubernetesObject, Stored } from '../../kubernetes/api/api.ts';
import { matchesLabels, type LabelSelector } from '../../kubernetes/guards/label-selector.ts';
import { listCertainClaims } from '../../kubernetes/members/claims.ts';
import { isReady, toLivePod, getMemberPort } from '../../kubernetes/members/live-pod.ts';
import { getLabels } from '../../kubernetes/members/member.ts';
import { hasMetricsListener } from '../../kubernetes/members/metrics-listener.ts';
import type { OwnerReference } from '../../objects/metadata.ts';
import type { Pod } from '../../objects/pod.ts';
import { buildSelector, excludeHelperPods } from '../clusters.ts';

/** A candidate etcd cluster: a StatefulSet, or the headless Service of an operator's pods. */
export interface FoundEtcd {
  readonly kind: 'StatefulSet' | 'Service';
  /** The StatefulSet or Service. The guard is named after it, and Events are recorded on it. */
  readonly object: KubernetesObject;
  /** The owner that the etcd's guard should have, or null if the members have no common owner. */
  readonly owner: OwnerReference | null;
  /** The StatefulSet's `spec.replicas`, or the number of the Service's pods that are not terminating. */
  readonly replicas: number;
  /** The name of the StatefulSet's pod with the lowest ordinal, whether or not it exists; null for a Service. */
  readonly firstPodName: string | null;
  readonly selector: LabelSelector;
  /** The StatefulSet's pod template; null for a Service. */
  readonly template: Pod | null;
  /** The etcd's pods in rollout order: the highest ordinal first, or for a Service the newest pod first. */
  readonly pods: readonly Stored<Pod>[];
  /** Changes whenever the settings of its pods may have changed. */
  readonly revision: string;
  /**
   * Returns the namespace's pods that match the selector but don't belong to this etcd. If this etcd is a StatefulSet,
   * the pod templates of other StatefulSets count as pods too.
   */
  readonly selectPodsOutsideEtcd: (selector: LabelSelector) => readonly Pod[];
}

export function isOwnedBy({ metadata }: KubernetesObject, uid: string): boolean {
  return (metadata.ownerReferences ?? []).some((owner) => owner.uid === uid);
}

/** True if all replicas exist and are Ready. */
export function areAllPodsReady({ pods, replicas }: FoundEtcd): boolean {
  return pods.length === replicas && pods.every(isReady);
}

/** True if more than half of the replicas are Ready. */
export function areMostPodsReady({ pods, replicas }: FoundEtcd): boolean {
  return pods.filter(isReady).length >= getQuorumSize(replicas);
}

/** True if enough pods have an IP to make up a quorum of the replicas. */
export function mayHaveQuorum({ pods, replicas }: FoundEtcd): boolean {
  return pods.filter(({ status }) => status?.podIP).length >= getQuorumSize(replicas);
}

/** Returns, for each pod, the port that a guard would connect to if `members.port` is not set. */
export function getPodPorts({ pods }: FoundEtcd): readonly number[] {
  return pods.flatMap((pod) => toLivePod(pod) ?? []).map((pod) => getMemberPort({ members: {} }, pod));
}

/** True if a guard could record a PVC of the etcd without asking its members. */
export function hasCertainClaims({ pods }: FoundEtcd): boolean {
  return pods
    .flatMap((pod) => toLivePod(pod) ?? [])
    .some((pod) => listCertainClaims(pod, getMemberPort({ members: {} }, pod)).length > 0);
}

/** True if a guard could ask each of the etcd's members by its metrics. */
export function servesMetrics({ pods }: FoundEtcd): boolean {
  return pods.length > 0 && pods.flatMap((pod) => toLivePod(pod) ?? []).every(hasMetricsListener);
}

/** Returns the pods, or the template if there are none. */
export function getPodsOrTemplate({ pods, template }: FoundEtcd): readonly Pod[] {
  return pods.length > 0 || template === null ? pods : [template];
}

/** True if the selector matches the etcd's pods and template. */
export function selectsAllMembers(selector: LabelSelector, etcd: FoundEtcd): boolean {
  return getPodAndTemplateLabels(etcd).every((labels) => matchesLabels(selector, labels));
}

/** True if the selector matches the etcd's pods and template, and no other pods. */
export function selectsExactly(selector: LabelSelector, etcd: FoundEtcd): boolean {
  return selectsAllMembers(selector, etcd) && etcd.selectPodsOutsideEtcd(selector).length === 0;
}

/** Returns the selector of the StatefulSet or Service, without the helper pods that share its labels. */
export function buildBaseSelector(etcd: FoundEtcd): LabelSelector {
  const matchExpressions = excludeHelperPods(getPodAndTemplateLabels(etcd), getOverlappingLabels(etcd));
  return extendSelector(etcd.selector, { matchExpressions });
}

/**
 * Builds the guard's selector: the base selector, narrowed if it also matches other pods. Returns null if no selector
 * is found that matches exactly the etcd's pods.
 */
export function buildGuardSelector(etcd: FoundEtcd): LabelSelector | null {
  const base = buildBaseSelector(etcd);
  if (selectsExactly(base, etcd)) return base;
  // Without a template it is unknown which labels the next member will have, so the selector is not narrowed.
  if (etcd.template === null) return null;
  const narrowing = buildSelector(getPodAndTemplateLabels(etcd), getOverlappingLabels(etcd));
  const narrowed = narrowing && extendSelector(etcd.selector, narrowing);
  return narrowed !== null && selectsExactly(narrowed, etcd) ? narrowed : null;
}

function getOverlappingLabels({ selector, selectPodsOutsideEtcd }: FoundEtcd) {
  return selectPodsOutsideEtcd(selector).map(getLabels);
}

function extendSelector(selector: LabelSelector, addition: LabelSelector): LabelSelector {
  return {
    matchLabels: { ...selector.matchLabels, ...addition.matchLabels },
    matchExpressions: [...(selector.matchExpressions ?? []), ...(addition.matchExpressions ?? [])],
  };
}

function getPodAndTemplateLabels({ template, pods }: FoundEtcd) {
  return (template === null ? pods : [template, ...pods]).map(getLabels);
}
