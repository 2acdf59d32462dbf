import { mayBeGarbageCollector, STATEFUL_SET_CONTROLLER } from '../../decision/callers.ts';
import type { Caller, TargetFacts } from '../../decision/situation.ts';
import type { StatefulSet } from '../../objects/kinds.ts';
import { isOutOfRange, type OrdinalRange } from '../../decision/ordinals.ts';
import type { PodSnapshot } from '../../pods/pod.ts';
import type { ApiGetter, KubernetesObject } from '../api/api.ts';
import { statefulSetsIn, isStatefulSet } from '../api/resources.ts';
import { noteFailures } from '../api/note-failures.ts';
import { isKeptFromCollector } from '../guards/deletion-protection.ts';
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

type Shutdown =
  /** The StatefulSet is gone or being deleted with its pods, or the pod is collected after the operator's object. */
  | { readonly kind: 'stop' }
  | { readonly kind: 'scale-to-zero'; readonly statefulSet: OrdinalRange }
  /** The pod is outdated, and the StatefulSet replaces all outdated pods at once. */
  | { readonly kind: 'recreate' };

/** Returns how the pod is stopped together with the other members. Returns null if it is not, or if a read fails. */
export async function readShutdown(
  pod: PodSnapshot,
  request: ShutdownRequest,
  api: ApiGetter,
  timeoutMs: number,
): Promise<Shutdown | null> {
  const { namespace, owner } = pod;
  try {
    if (owner === null || !isStatefulSet(owner)) return await readGarbageCollection(pod, request, api, timeoutMs);
    const set = await api.get(statefulSetsIn(namespace), owner.name, timeoutMs);
    const lifecycle = getOwnerLifecycle(owner, set);
    if (set === null || areDependentsCollected(lifecycle)) return { kind: 'stop' };
    // The pods are meant to stay, and the controller no longer acts on the spec.
    if (lifecycle === 'Orphaning') return null;
    if (set.spec?.replicas === 0) return { kind: 'scale-to-zero', statefulSet: getOrdinalRange(set) };
    return isRecreated(pod, set, request.caller) ? { kind: 'recreate' } : null;
  } catch {
    return null;
  }
}

/** Returns the facts about a pod that its StatefulSet stops. Unless it stops for good, they depend on where the data is. */
export async function readShutdownFacts(
  shutdown: Shutdown,
  { pod, spec, guard }: PodWithSpec & Pick<ShutdownRequest, 'guard'>,
  api: ApiGetter,
  remainingMs: TimeBudget,
): Promise<Partial<TargetFacts>> {
  if (shutdown.kind === 'stop') return { shutDown: true };
  if (shutdown.kind === 'recreate') {
    return { shutDown: true, recreated: true, data: await readExactDataRetention({ pod, spec }, api, remainingMs) };
  }
  const reads = noteFailures(api);
  const isKept = (claim: KubernetesObject) => isKeptFromCollector(claim, guard, spec);
  const data = await readExactDataRetention({ pod, spec }, reads.api, remainingMs, isKept);
  // A ConfigMap or a PVC that we failed to read may show that the data is lost. The controller retries.
  if (data.kind === 'unknown' && reads.hasTransientFailure()) return {};
  return { shutDown: true, scaledToZero: shutdown.statefulSet, data };
}

/** Returns `stop` if the garbage collector deletes a pod whose owner was deleted with the operator's object. */
async function readGarbageCollection(
  pod: PodSnapshot,
  { caller, guard }: ShutdownRequest,
  api: ApiGetter,
  timeoutMs: number,
): Promise<Shutdown | null> {
  if (!mayBeGarbageCollector(caller)) return null;
  return (await wentWithOperatorObject(pod.owner?.uid, guard, api, timeoutMs)) ? { kind: 'stop' } : null;
}

/** True if the pod is outdated, and its StatefulSet has `updateStrategy: Recreate`. */
function isRecreated(pod: PodSnapshot, set: StatefulSet, caller: Caller | undefined): boolean {
  if (!usesRecreate(set)) return false;
  const revision = getUpdateRevision(set);
  if (revision !== null) return getPodRevision(pod) !== revision;
  // The StatefulSet controller sends its DELETEs before it records the new revision. Until then, a DELETE from the
  // controller shows that the pod is outdated: the controller deletes no other running pod within the ordinal range.
  return caller?.name === STATEFUL_SET_CONTROLLER && !isOutOfRange(pod.name, getOrdinalRange(set));
}

function getOrdinalRange(set: StatefulSet): OrdinalRange {
  return { name: set.metadata?.name ?? '', firstOrdinal: getFirstOrdinal(set), replicas: set.spec?.replicas ?? 1 };
}
