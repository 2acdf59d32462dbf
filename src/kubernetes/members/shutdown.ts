import { STATEFUL_SET_CONTROLLER } from '../../decision/callers.ts';
import type { Caller } from '../../decision/situation.ts';
import type { StatefulSet } from '../../objects/kinds.ts';
import { isOutOfRange } from '../../decision/ordinals.ts';
import type { PodSnapshot } from '../../pods/pod.ts';
import type { ApiGetter } from '../api/api.ts';
import { statefulSetsIn, isStatefulSet } from '../api/resources.ts';
import {
  getFirstOrdinal,
  getPodRevision,
  getUpdateRevision,
  isDeletedWithPods,
  usesRecreate,
} from './stateful-set.ts';

/**
 * True if the pod's StatefulSet is scaled to 0, is deleted together with its pods, or recreates them all. False if it
 * can't be read.
 */
export async function isShutDown(
  pod: PodSnapshot,
  caller: Caller | undefined,
  reads: ApiGetter,
  timeoutMs: number,
): Promise<boolean> {
  const { namespace, owner } = pod;
  if (owner === null || !isStatefulSet(owner)) return false;
  try {
    const set = await reads.get(statefulSetsIn(namespace), owner.name, timeoutMs);
    if (set?.metadata.uid !== owner.uid) return true;
    if (set.metadata.deletionTimestamp !== undefined) return isDeletedWithPods(set);
    return set.spec?.replicas === 0 || isRecreated(pod, set, caller);
  } catch {
    return false;
  }
}

/** True if the pod is outdated, and its StatefulSet has `updateStrategy: Recreate`. */
function isRecreated(pod: PodSnapshot, set: StatefulSet, caller: Caller | undefined): boolean {
  if (!usesRecreate(set)) return false;
  const revision = getUpdateRevision(set);
  if (revision !== null) return getPodRevision(pod) !== revision;
  // The controller sends its DELETEs before it records the new revision. Until then only it knows which pods are
  // outdated: it deletes no other running pod whose ordinal stays.
  const range = {
    name: set.metadata?.name ?? '',
    firstOrdinal: getFirstOrdinal(set),
    replicas: set.spec?.replicas ?? 1,
  };
  return caller?.name === STATEFUL_SET_CONTROLLER && !isOutOfRange(pod.name, range);
}
