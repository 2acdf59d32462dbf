import { type EtcdAccess } from '../../decision/etcd-access.ts';
import {
  onApiError,
  type ApiError,
  type ApiReader,
  type KubernetesObject,
  type Stored,
} from '../../kubernetes/api/api.ts';
import { NAMESPACES, podsIn, servicesIn, statefulSetsIn } from '../../kubernetes/api/resources.ts';
import { isAutoMade } from '../../kubernetes/guards/auto-made.ts';
import { getEtcdAccess } from '../../kubernetes/guards/etcd-access.ts';
import { parseGuard, guardsIn, type ParsedGuard } from '../../kubernetes/guards/guard-resource.ts';
import { matchesLabels } from '../../kubernetes/guards/label-selector.ts';
import { stripUnlessEtcd } from '../../kubernetes/members/member.ts';
import type { Namespace, Service, StatefulSet } from '../../objects/kinds.ts';
import type { Pod } from '../../objects/pod.ts';
import { getOperatorServiceName } from '../operators.ts';
import type { FoundEtcd } from './found-etcd.ts';
import { dropDeletedClaims } from './guard-owners.ts';
import { findServiceEtcds, stripService } from './service-etcd.ts';
import { isTooLarge, LIST_SIZE_LIMIT } from './list-size-limit.ts';
import { findStatefulSetEtcds, stripSetUnlessEtcd } from './stateful-etcd.ts';

/** The timeout of each request that auto-protect sends to the API server. */
export const REQUEST_TIMEOUT_MS = 10_000;
/** Long enough to read all pages of the largest list that `LIST_SIZE_LIMIT` allows. */
const LIST_TIMEOUT_MS = 60_000;

/** An EtcdGuard as the API server stores it (`object`), together with the result of parsing it. */
export type StoredGuard = ParsedGuard & { readonly object: KubernetesObject; readonly access: EtcdAccess };

/** The objects of one namespace that a reconcile works with. */
export interface NamespaceState {
  readonly name: string;
  readonly namespace: Stored<Namespace>;
  readonly statefulSets: readonly Stored<StatefulSet>[];
  /** The namespace's Services; null if they were not needed, or are too many to list. */
  readonly services: readonly Stored<Service>[] | null;
  readonly etcds: readonly FoundEtcd[];
  readonly pods: readonly Stored<Pod>[];
  /** The error if the pod list exceeds `LIST_SIZE_LIMIT`, else null. `pods` is then empty although pods exist. */
  readonly podsError: ApiError | null;
  /** The EtcdGuards that auto-protect created. `userGuards` are all the others. */
  readonly autoGuards: readonly StoredGuard[];
  readonly userGuards: readonly StoredGuard[];
}

/** Reads a namespace from the API server. Returns null if it is terminating or does not exist. */
export async function readNamespaceState(api: ApiReader, name: string): Promise<NamespaceState | null> {
  // Read guards and pods before their owners. In the opposite order, a StatefulSet that is deleted between the two
  // reads would still appear to exist, and it would look as if a user had deleted or orphaned its guard.
  const [guardObjects, { pods, podsError }] = await Promise.all([
    api.list(guardsIn(name), {}, REQUEST_TIMEOUT_MS),
    listPods(api, name),
  ]);
  const statefulSets = await api.list(
    statefulSetsIn(name),
    { transform: stripSetUnlessEtcd, sizeLimit: LIST_SIZE_LIMIT },
    LIST_TIMEOUT_MS,
  );
  const guards = await Promise.all(
    guardObjects.map(async (stored) => {
      const object = isAutoMade(stored.metadata) ? await dropDeletedClaims(stored, api, REQUEST_TIMEOUT_MS) : stored;
      const parsed = parseGuard(object);
      return { object, ...parsed, access: getEtcdAccess(object, parsed.guard) };
    }),
  );
  const autoGuards = guards.filter(({ object }) => isAutoMade(object.metadata));
  const statefulSetEtcds = findStatefulSetEtcds(statefulSets, pods);
  // If a StatefulSet and a Service have the same name, the StatefulSet gets the guard.
  const statefulEtcdNames = getNames(statefulSetEtcds);
  // Auto-protect names each guard after a StatefulSet or a Service, so these guards may belong to Services.
  const unmatchedGuardNames = getNames(autoGuards.filter(({ object }) => !statefulEtcdNames.has(object.metadata.name)));
  const needsServices = unmatchedGuardNames.size > 0 || pods.some((pod) => getOperatorServiceName(pod) !== null);
  const services = needsServices ? await listServices(api, name) : null;
  const otherServices = (services ?? []).filter(({ metadata }) => !statefulEtcdNames.has(metadata.name));
  const namespace = await api.get(NAMESPACES, name, REQUEST_TIMEOUT_MS);
  if (namespace === null || isTerminating(namespace)) return null;
  return {
    name,
    namespace,
    statefulSets,
    services,
    etcds: [...statefulSetEtcds, ...findServiceEtcds(otherServices, pods, unmatchedGuardNames)],
    pods,
    podsError,
    autoGuards,
    userGuards: guards.filter(({ object }) => !isAutoMade(object.metadata)),
  };
}

function getNames(items: readonly { readonly object: KubernetesObject }[]): ReadonlySet<string> {
  return new Set(items.map(({ object }) => object.metadata.name));
}

/** Returns null if the list is too large, so that the namespace's StatefulSets are still reconciled. */
function listServices(api: ApiReader, namespace: string) {
  return api
    .list(servicesIn(namespace), { transform: stripService, sizeLimit: LIST_SIZE_LIMIT }, LIST_TIMEOUT_MS)
    .catch(onApiError(null, 'too-large'));
}

async function listPods(api: ApiReader, namespace: string): Promise<Pick<NamespaceState, 'pods' | 'podsError'>> {
  const options = { transform: stripUnlessEtcd, sizeLimit: LIST_SIZE_LIMIT };
  try {
    return { pods: await api.list(podsIn(namespace), options, LIST_TIMEOUT_MS), podsError: null };
  } catch (error) {
    if (isTooLarge(error)) return { pods: [], podsError: error };
    throw error;
  }
}

/** Returns the etcds whose StatefulSet or Service is not being deleted. */
export function listLiveEtcds({ etcds }: NamespaceState): readonly FoundEtcd[] {
  return etcds.filter(({ object }) => !isTerminating(object));
}

/** True if the guard selects the pod or pod template. A terminating guard selects nothing. */
export function selectsPod({ selector, object }: StoredGuard, pod: Pod): boolean {
  const labels = pod.metadata?.labels ?? {};
  return selector !== null && !isTerminating(object) && matchesLabels(selector, labels);
}

/** True if any of the guards selects the pod or pod template. */
export function isSelected(pod: Pod, guards: readonly StoredGuard[]): boolean {
  return guards.some((guard) => selectsPod(guard, pod));
}

export function isTerminating({ metadata }: KubernetesObject): boolean {
  return metadata.deletionTimestamp !== undefined;
}
