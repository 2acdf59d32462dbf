import type { PodSnapshot } from '../../pods/pod.ts';
import type { ApiGetter } from '../api/api.ts';
import { statefulSetsIn, isStatefulSet } from '../api/resources.ts';

/** True if the pod's StatefulSet is scaled to 0, or is deleted together with its pods. False if it can't be read. */
export async function isShutDown(
  { namespace, owner }: Pick<PodSnapshot, 'namespace' | 'owner'>,
  reads: ApiGetter,
  timeoutMs: number,
): Promise<boolean> {
  if (owner === null || !isStatefulSet(owner)) return false;
  try {
    const set = await reads.get(statefulSetsIn(namespace), owner.name, timeoutMs);
    if (set?.metadata.uid !== owner.uid) return true;
    if (set.metadata.deletionTimestamp === undefined) return set.spec?.replicas === 0;
    return !set.metadata.finalizers?.includes('orphan');
  } catch {
    return false;
  }
}
