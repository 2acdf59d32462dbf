import type { PodSnapshot } from '../../pods/pod.ts';
import { fieldOf, listOf } from '../../text/json.ts';
import type { KubernetesApi } from '../api/api.ts';
import { statefulSetsIn } from '../api/resources.ts';

/** Whether the pod's StatefulSet is scaled to 0, or deleted with its pods. One that can't be read stays. */
export async function isShutDown(
  { namespace, owner }: Pick<PodSnapshot, 'namespace' | 'owner'>,
  reads: Pick<KubernetesApi, 'get'>,
  withinMs: number,
): Promise<boolean> {
  // OpenKruise has a kind of the same name, whose objects would all look deleted here.
  if (owner?.kind !== 'StatefulSet' || owner.apiVersion !== 'apps/v1') return false;
  try {
    const set = await reads.get(statefulSetsIn(namespace), owner.name, withinMs);
    if (set?.metadata.uid !== owner.uid) return true;
    if (set.metadata.deletionTimestamp === undefined) return fieldOf(set['spec'], 'replicas') === 0;
    return !listOf(fieldOf(set.metadata, 'finalizers')).includes('orphan');
  } catch {
    return false;
  }
}
