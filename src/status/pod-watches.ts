import { isDeepStrictEqual } from 'node:util';
import type { Pod } from '../objects/pod.ts';
import { type PodSnapshot, findController, isFinished } from '../pods/pod.ts';
import type { LabelSelector } from '../kubernetes/guards/label-selector.ts';
import type { ApiError, KubernetesApi, ListOptions, Resource, Stored } from '../kubernetes/api/api.ts';
import { Informer } from '../kubernetes/api/informer.ts';
import { isJobPod } from '../kubernetes/members/pod-facts.ts';
import type { ProtectedNamespaces } from './protected-namespaces.ts';
import { maySelect } from '../kubernetes/guards/watched-guard.ts';
import type { WatchedGuards } from './watched-guards.ts';
import { podsIn } from '../kubernetes/api/resources.ts';

export interface CachedPod extends Pick<PodSnapshot, 'namespace' | 'labels' | 'uid'> {
  /** True if the pod is neither terminating nor finished. */
  readonly isActive: boolean;
  readonly isOfJob: boolean;
}

interface PodEvents {
  /** Also called for a deleted pod, with its last known state. */
  readonly onChanged: (pod: CachedPod) => void;
  readonly onFailed: (error: ApiError) => void;
}

type PodWatch = Informer<CachedPod, Stored<Pod>>;

/** The usual labels of etcd pods. Each needs its own watch, because a selector can't express OR. */
const ETCD_LABELS = [
  ['app', 'etcd'],
  ['app.kubernetes.io/name', 'etcd'],
] as const;

/**
 * The limit on per-namespace watches. Each costs a connection and memory, and their initial lists
 * all run at once and delay reviews.
 */
const MAX_NAMESPACE_WATCHES = 100;

/**
 * Watches the pods that guards select. Two watches across all namespaces cover pods with the usual
 * etcd labels. Other pods need one watch per namespace, for at most 100 namespaces.
 */
export class PodWatches {
  readonly #api: Pick<KubernetesApi, 'watch'>;
  readonly #events: PodEvents;
  /** The watches of single namespaces, by namespace. */
  readonly #namespaceWatches = new Map<string, PodWatch>();
  #etcdLabelWatches: readonly PodWatch[] = [];

  constructor(api: Pick<KubernetesApi, 'watch'>, events: PodEvents) {
    this.#api = api;
    this.#events = events;
  }

  start(): void {
    this.#etcdLabelWatches = ETCD_LABELS.map(([key, value]) =>
      this.#watch(podsIn(null), { labelSelector: `${key}=${value}` }),
    );
  }

  stop(): void {
    for (const watch of this.#etcdLabelWatches) watch.stop();
    for (const watch of this.#namespaceWatches.values()) watch.stop();
    this.#etcdLabelWatches = [];
    this.#namespaceWatches.clear();
  }

  /** All pods with an etcd label, guarded or not, by uid. */
  get etcdLabelledPods(): ReadonlyMap<string | null, CachedPod> {
    return new Map(this.#etcdLabelWatches.flatMap(({ all }) => all.map((pod) => [pod.uid, pod])));
  }

  /**
   * Starts or stops the namespace's own watch. That watch is needed if any selector could match pods without a usual
   * etcd label. A null in `selectors` stands for an invalid selector.
   */
  syncNamespace(namespace: string, selectors: readonly (LabelSelector | null)[]): void {
    const watch = this.#namespaceWatches.get(namespace);
    if (selectors.every(requiresEtcdLabel)) {
      watch?.stop();
      this.#namespaceWatches.delete(namespace);
    } else if (watch === undefined && this.#namespaceWatches.size < MAX_NAMESPACE_WATCHES) {
      // A watch takes only one selector and more guards may be added, so watch all pods.
      this.#namespaceWatches.set(namespace, this.#watch(podsIn(namespace), {}));
    }
  }

  #watch(resource: Resource<Stored<Pod>>, options: ListOptions<Stored<Pod>>): PodWatch {
    const { onChanged, onFailed } = this.#events;
    const watch = new Informer(
      this.#api,
      { resource, options: { ...options, transform: trimPod }, convert: toCachedPod },
      {
        onChanged(pod, oldPod) {
          // The old labels may have matched other guards.
          if (oldPod !== null && !isDeepStrictEqual(oldPod.labels, pod.labels)) onChanged(oldPod);
          onChanged(pod);
        },
        onDeleted: (deletedPod) => onChanged({ ...deletedPod, isActive: false }),
        onFailed,
      },
    );
    watch.start();
    return watch;
  }
}

function toCachedPod({ metadata, status }: Stored<Pod>): CachedPod {
  const { uid, namespace = '', labels = {}, deletionTimestamp } = metadata;
  const isActive = deletionTimestamp === undefined && !isFinished({ phase: status?.phase });
  return { uid, namespace, labels, isActive, isOfJob: isJobPod({ owner: findController(metadata) }) };
}

/** Strips a pod down to the fields needed here, to save memory during a paginated list. */
function trimPod({ metadata, status }: Stored<Pod>): Stored<Pod> {
  const { name, namespace = '', uid, resourceVersion, labels = {}, ownerReferences = [], deletionTimestamp } = metadata;
  const terminating = deletionTimestamp !== undefined && { deletionTimestamp };
  return {
    metadata: { name, namespace, uid, resourceVersion, labels, ownerReferences, ...terminating },
    status: status?.phase === undefined ? {} : { phase: status.phase },
  };
}

/** True if the selector requires one of the usual etcd labels. */
function requiresEtcdLabel(selector: LabelSelector | null): boolean {
  return ETCD_LABELS.some(([key, value]) => selector?.matchLabels?.[key] === value);
}

/** Counts, for each protected namespace, the running pods that look like etcd and that no guard selects. */
export function countUnguardedPods(
  guards: WatchedGuards,
  pods: Pick<PodWatches, 'etcdLabelledPods'>,
  namespaces: Pick<ProtectedNamespaces, 'isProtected'>,
): ReadonlyMap<string, number> {
  const counts = new Map<string, number>();
  if (!guards.hasSynced) return counts;
  for (const { namespace, labels, isActive, isOfJob } of pods.etcdLabelledPods.values()) {
    const isGuarded = guards.listInNamespace(namespace).some((guard) => maySelect(guard, labels));
    if (!isActive || isOfJob || isGuarded || !namespaces.isProtected(namespace)) continue;
    counts.set(namespace, (counts.get(namespace) ?? 0) + 1);
  }
  return counts;
}
