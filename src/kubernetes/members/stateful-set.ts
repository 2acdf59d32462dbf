import type { TemplateUpdate } from '../../decision/member-setup.ts';
import type { StatefulSetState } from '../../decision/situation.ts';
import type { StatefulSet } from '../../objects/kinds.ts';
import { hasNothingEverRun } from '../../pods/never-started.ts';
import type { PodSnapshot } from '../../pods/pod.ts';
import type { ApiGetter } from '../api/api.ts';
import { isStatefulSet, statefulSetsIn } from '../api/resources.ts';
import { getDataRetention } from './data-retention.ts';
import type { LivePod } from './live-pod.ts';
import { areDependentsCollected, getLifecycle } from './stateful-set-lifecycle.ts';

/** The timeout for reading a StatefulSet. It is short because no verdict depends on the result. */
const READ_TIMEOUT_MS = 1_000;

/**
 * Reads the StatefulSets of these pods. Leaves out those that can't be read, and those that are orphaning their pods
 * and so would not recreate one. A replacement with the same name counts, because it creates the next pods. Never
 * rejects.
 */
export async function readStatefulSetStates(
  pods: readonly LivePod[],
  api: ApiGetter,
  timeoutMs: number,
): Promise<readonly StatefulSetState[]> {
  const resource = statefulSetsIn(pods[0]?.namespace ?? '');
  const podsByOwner = Map.groupBy(pods, ({ owner }) => (owner !== null && isStatefulSet(owner) ? owner.name : null));
  const states = [...podsByOwner].map(async ([name, ownedPods]) => {
    if (name === null) return [];
    return api.get(resource, name, Math.min(READ_TIMEOUT_MS, timeoutMs)).then(
      (set) => (getLifecycle(set) === 'Orphaning' ? [] : [toState(name, set, ownedPods)]),
      () => [],
    );
  });
  return (await Promise.all(states)).flat();
}

function toState(name: string, set: StatefulSet | null, pods: readonly LivePod[]): StatefulSetState {
  // A StatefulSet that is gone, or being deleted with its pods, counts as scaled to 0.
  if (set === null || areDependentsCollected(getLifecycle(set))) return { name, firstOrdinal: 0, replicas: 0 };
  const revision = getUpdateRevision(set);
  const hasOutdatedPod = pods.some((pod) => !pod.terminating && getPodRevision(pod) !== revision);
  return {
    name,
    ...getOwner(set),
    firstOrdinal: getFirstOrdinal(set),
    replicas: set.spec?.replicas ?? 1,
    ...(usesRecreate(set) && hasOutdatedPod && { isRecreating: true }),
    ...(set.spec?.podManagementPolicy === 'OrderedReady' && { isOrderedReady: true }),
    outdatedPods: pods.filter((pod) => hasEarlierTemplate(pod, set)).map((pod) => pod.name),
    podsLosingData: pods.filter(losesData).map((pod) => pod.name),
    templateUpdate: getTemplateUpdate(set),
  };
}

function losesData(pod: LivePod): boolean {
  return getDataRetention(pod, null).kind === 'lost' && !pod.neverScheduled && !hasNothingEverRun(pod.object ?? {});
}

function getOwner({ metadata }: StatefulSet): Pick<StatefulSetState, 'owner'> {
  const [owner] = metadata?.ownerReferences ?? [];
  return owner === undefined ? {} : { owner: { kind: owner.kind, name: owner.name } };
}

function hasEarlierTemplate(pod: PodSnapshot, set: StatefulSet): boolean {
  const [own, newest] = [getPodRevision(pod), getUpdateRevision(set)];
  // Older controllers write no status after a refused deletion, so their status still names the earlier template.
  return own !== undefined && (newest === null ? own === set.status?.updateRevision : own !== newest);
}

/** True if the controller deletes all outdated pods at once, and creates none until they are gone. */
export function usesRecreate({ spec }: StatefulSet): boolean {
  return spec?.updateStrategy?.type === 'Recreate';
}

/** Returns the revision of the current template, or null if the controller has not yet recorded it. */
export function getUpdateRevision({ metadata = {}, status = {} }: StatefulSet): string | null {
  return status.observedGeneration === metadata.generation ? (status.updateRevision ?? null) : null;
}

/** Returns the revision of the template that the pod was created from. */
export function getPodRevision({ labels }: Pick<PodSnapshot, 'labels'>): string | undefined {
  return labels['controller-revision-hash'];
}

export function getFirstOrdinal({ spec }: StatefulSet): number {
  return spec?.ordinals?.start ?? 0;
}

/**
 * Returns whether a deleted pod is recreated from an edited template at once, or only after `partition: 0` is set.
 * Returns undefined for the Recreate strategy or a partition above 0.
 */
function getTemplateUpdate({ spec }: StatefulSet): TemplateUpdate | undefined {
  const { type, rollingUpdate } = spec?.updateStrategy ?? {};
  if (type === 'Recreate' || rollingUpdate?.partition) return undefined;
  // Without `rollingUpdate`, the controller uses the old template until the rollout has reached the pod.
  return type === 'OnDelete' || rollingUpdate !== undefined ? 'Immediate' : 'NeedsPartition';
}
