import { findCondition, type LivePod } from '../kubernetes/members/live-pod.ts';
import {
  getFirstOrdinal,
  getPodRevision,
  getUpdateRevision,
  usesRecreate,
} from '../kubernetes/members/stateful-set.ts';
import { getLifecycle } from '../kubernetes/members/stateful-set-lifecycle.ts';
import type { StatefulSet } from '../objects/kinds.ts';

/** The first minor version of Kubernetes that has the feature MaxUnavailableStatefulSet on by default. */
const FIRST_WITH_MAX_UNAVAILABLE = 37;

/**
 * Sets `maxUnavailable` where the controller applies it, but the object does not show it: the API server sets no
 * default if `rollingUpdate` is absent, as in Bitnami's chart. Reads the version only during a rollout.
 */
export async function withDefaultMaxUnavailable<T extends StatefulSet>(
  set: T,
  pods: readonly LivePod[],
  readMinorVersion: () => Promise<number>,
): Promise<T> {
  const { updateStrategy: { type, rollingUpdate } = {} } = set.spec ?? {};
  if (type !== 'RollingUpdate' || rollingUpdate !== undefined || !pods.some((pod) => isOutdated(pod, set))) return set;
  if ((await readMinorVersion()) < FIRST_WITH_MAX_UNAVAILABLE) return set;
  return { ...set, spec: { ...set.spec, updateStrategy: { type, rollingUpdate: { maxUnavailable: 1 } } } };
}

/**
 * Returns the pod that the StatefulSet controller is trying to delete for an update or a scale-down. Returns null if
 * the controller has nothing to delete, or is waiting for a pod to start or to end. This mirrors `updateStatefulSet` in
 * Kubernetes' pkg/controller/statefulset.
 */
export function findNextDeletion(set: StatefulSet, pods: readonly LivePod[]): LivePod | null {
  if (getLifecycle(set) !== 'Live') return null;
  const ownPods = pods.filter(({ owner }) => owner?.uid === set.metadata?.uid);
  if (usesRecreate(set)) return ownPods.findLast((pod) => !pod.terminating && isOutdated(pod, set)) ?? null;
  return findNextInOrder(set, ownPods);
}

function findNextInOrder(set: StatefulSet, pods: readonly LivePod[]): LivePod | null {
  const { spec = {} } = set;
  const { replicas, surplus } = splitByOrdinal(pods, set);
  if (spec.podManagementPolicy !== 'Parallel' && !replicas.every(isReady)) return null;
  if (surplus.some(({ terminating }) => terminating)) return null;
  return surplus[0] ?? findNextUpdate(set, replicas);
}

/**
 * Returns the pod for each wanted ordinal (undefined if it is missing), and the pods with other
 * ordinals. Both lists begin with the highest ordinal.
 */
function splitByOrdinal(pods: readonly LivePod[], set: StatefulSet) {
  const start = getFirstOrdinal(set);
  const count = set.spec?.replicas ?? 1;
  const byOrdinal = new Map(pods.map((pod) => [getOrdinal(pod), pod]));
  // `spec.replicas` may be huge, so the list is limited to the number of pods plus one by skipping the lowest ordinals.
  // If any ordinal is skipped, the list still has an undefined entry, which shows that a pod is missing.
  const skippedCount = Math.max(0, count - pods.length - 1);
  const replicas = Array.from({ length: count - skippedCount }, (_, index) => byOrdinal.get(start + count - 1 - index));
  const surplus = pods
    .filter((pod) => getOrdinal(pod) < start || getOrdinal(pod) >= start + count)
    .sort((a, b) => getOrdinal(b) - getOrdinal(a));
  return { replicas, surplus };
}

/** Returns the pod that a rolling update deletes next, or null. `replicas` begins with the highest ordinal. */
function findNextUpdate(set: StatefulSet, replicas: readonly (LivePod | undefined)[]): LivePod | null {
  const { updateStrategy: { type, rollingUpdate } = {}, replicas: count = 1 } = set.spec ?? {};
  if (type === 'OnDelete') return null;
  const { partition = 0, maxUnavailable } = { ...rollingUpdate };
  const updatable = replicas.slice(0, Math.max(0, count - partition));
  const needsUpdate = (pod: LivePod | undefined): pod is LivePod => pod?.terminating === false && isOutdated(pod, set);
  if (maxUnavailable !== undefined) {
    const unreadyCount = count - replicas.filter(isReady).length;
    return findNextWithinLimit(updatable.filter(needsUpdate), toPodCount(maxUnavailable, count) - unreadyCount);
  }
  const next = updatable.find((pod) => needsUpdate(pod) || !isReady(pod));
  return needsUpdate(next) ? next : null;
}

/**
 * With the feature MaxUnavailableStatefulSet, the controller replaces unready pods first, and Ready ones only within
 * `maxUnavailable`. The API server sets that field if the feature is on, and drops it otherwise.
 */
function findNextWithinLimit(outdated: readonly LivePod[], spareCount: number): LivePod | null {
  const next = outdated.find((pod) => !isReady(pod)) ?? (spareCount > 0 ? outdated[0] : undefined);
  return next ?? null;
}

/** Converts `maxUnavailable`, a number or a percentage, as the controller does. */
function toPodCount(limit: unknown, replicas: number): number {
  const count = typeof limit === 'string' ? Math.floor((Number.parseInt(limit, 10) * replicas) / 100) : Number(limit);
  return Math.max(1, count);
}

function isOutdated(pod: LivePod, set: StatefulSet): boolean {
  // The controller has not yet seen the StatefulSet.
  if (set.status?.updateRevision === undefined) return false;
  // Older controllers write no status after a failed deletion. The status then lags behind the spec and
  // `getUpdateRevision` returns null, so every pod counts as outdated.
  return getPodRevision(pod) !== getUpdateRevision(set);
}

function isReady(pod: LivePod | undefined): boolean {
  return pod?.terminating === false && findCondition(pod, 'Ready')?.status === 'True';
}

function getOrdinal({ name }: LivePod): number {
  return Number(name.slice(name.lastIndexOf('-') + 1));
}
