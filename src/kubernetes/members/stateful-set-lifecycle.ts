/** Tells how far the deletion of a StatefulSet has got. Each caller decides what a state means for its own question. */
import type { StatefulSet } from '../../objects/kinds.ts';
import type { OwnerReference } from '../../objects/metadata.ts';
import type { ApiGetter } from '../api/api.ts';
import { statefulSetsIn } from '../api/resources.ts';

/**
 * - Live: the only state in which its controller creates and deletes pods.
 * - Deleting: it is being deleted together with its pods, and with the PVCs that it owns.
 * - Orphaning: it is being deleted with `--cascade=orphan`. Its pods and PVCs stay, and are about to lose their owner.
 * - Gone: no StatefulSet has its name.
 */
type Lifecycle = 'Live' | 'Deleting' | 'Orphaning' | 'Gone';

/** Replaced: the owner is gone, and another StatefulSet has its name. */
type OwnerLifecycle = Lifecycle | 'Replaced';

type Owner = Pick<OwnerReference, 'name' | 'uid'>;

/** Returns the state of whichever StatefulSet has the name now. `set` is null if none has. */
export function getLifecycle(set: StatefulSet | null): Lifecycle {
  if (set === null) return 'Gone';
  const { deletionTimestamp, finalizers = [] } = set.metadata ?? {};
  if (deletionTimestamp === undefined) return 'Live';
  return finalizers.includes('orphan') ? 'Orphaning' : 'Deleting';
}

/** Returns the state of the StatefulSet that an owner reference points to. `set` is the one that has its name now. */
export function getOwnerLifecycle(owner: Owner, set: StatefulSet | null): OwnerLifecycle {
  return set === null || set.metadata?.uid === owner.uid ? getLifecycle(set) : 'Replaced';
}

/** Like `getOwnerLifecycle`, but reads the StatefulSet. Rejects with an ApiError. */
export async function readOwnerLifecycle(
  api: ApiGetter,
  namespace: string,
  owner: Owner,
  timeoutMs: number,
): Promise<OwnerLifecycle> {
  return getOwnerLifecycle(owner, await api.get(statefulSetsIn(namespace), owner.name, timeoutMs));
}

/** True if the garbage collector deletes the pods and PVCs of an owner in this state. */
export function areDependentsCollected(lifecycle: OwnerLifecycle): boolean {
  return lifecycle === 'Deleting' || lifecycle === 'Replaced' || lifecycle === 'Gone';
}
