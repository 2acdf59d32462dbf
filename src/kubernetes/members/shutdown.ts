import { mayBeGarbageCollector, STATEFUL_SET_CONTROLLER } from '../../decision/callers.ts';
import type { Caller, TargetFacts } from '../../decision/situation.ts';
import type { StatefulSet } from '../../objects/kinds.ts';
import { isOutOfRange } from '../../decision/ordinals.ts';
import type { PodSnapshot } from '../../pods/pod.ts';
import type { ApiGetter, KubernetesObject } from '../api/api.ts';
import { statefulSetsIn, isStatefulSet } from '../api/resources.ts';
import { wentWithOperatorObject } from '../guards/deleted-owner.ts';
import type { TimeBudget } from '../../webhook/admission/deadline.ts';
import { readExactDataRetention, type PodWithSpec } from './data-loss.ts';
import { getFirstOrdinal, getPodRevision, getUpdateRevision, usesRecreate } from './stateful-set.ts';
import { areDependentsCollected, getOwnerLifecycle } from './stateful-set-lifecycle.ts';

interface ShutdownRequest {
  readonly caller: Caller | undefined;
  /** The pod's EtcdGuard. */
  readonly guard: KubernetesObject;
}

/**
 * Returns `stop` if the pod's StatefulSet is scaled to 0, gone, or being deleted together with its pods, or if the pod
 * is collected after the deletion of the operator's object. Returns `recreate` if the pod is outdated and the
 * StatefulSet replaces all outdated pods at once. Returns null otherwise, or if a read fails.
 */
export async function readShutdown(
  pod: PodSnapshot,
  request: ShutdownRequest,
  api: ApiGetter,
  timeoutMs: number,
): Promise<'stop' | 'recreate' | null> {
  const { namespace, owner } = pod;
  try {
    if (owner === null || !isStatefulSet(owner)) return await readGarbageCollection(pod, request, api, timeoutMs);
    const set = await api.get(statefulSetsIn(namespace), owner.name, timeoutMs);
    const lifecycle = getOwnerLifecycle(owner, set);
    if (set === null || areDependentsCollected(lifecycle)) return 'stop';
    // The pods are meant to stay, and the controller no longer acts on the spec.
    if (lifecycle === 'Orphaning') return null;
    if (set.spec?.replicas === 0) return 'stop';
    return isRecreated(pod, set, request.caller) ? 'recreate' : null;
  } catch {
    return null;
  }
}

/** Returns the facts about a pod that its StatefulSet stops or recreates. The latter depends on where its data is. */
export async function readShutdownFacts(
  shutdown: 'stop' | 'recreate',
  pod: PodWithSpec,
  api: ApiGetter,
  remainingMs: TimeBudget,
): Promise<Partial<TargetFacts>> {
  if (shutdown === 'stop') return { shutDown: true };
  return {
    shutDown: true,
    recreated: true,
    data: await readExactDataRetention(pod, api, remainingMs),
  };
}

/** Returns `stop` if the garbage collector deletes a pod whose owner was deleted with the operator's object. */
async function readGarbageCollection(
  pod: PodSnapshot,
  { caller, guard }: ShutdownRequest,
  api: ApiGetter,
  timeoutMs: number,
) {
  if (!mayBeGarbageCollector(caller)) return null;
  return (await wentWithOperatorObject(pod.owner?.uid, guard, api, timeoutMs)) ? 'stop' : null;
}

/** True if the pod is outdated, and its StatefulSet has `updateStrategy: Recreate`. */
function isRecreated(pod: PodSnapshot, set: StatefulSet, caller: Caller | undefined): boolean {
  if (!usesRecreate(set)) return false;
  const revision = getUpdateRevision(set);
  if (revision !== null) return getPodRevision(pod) !== revision;
  // The StatefulSet controller sends its DELETEs before it records the new revision. Until then, a DELETE from the
  // controller shows that the pod is outdated: the controller deletes no other running pod within the ordinal range.
  const range = {
    name: set.metadata?.name ?? '',
    firstOrdinal: getFirstOrdinal(set),
    replicas: set.spec?.replicas ?? 1,
  };
  return caller?.name === STATEFUL_SET_CONTROLLER && !isOutOfRange(pod.name, range);
}
