import { isDeepStrictEqual } from 'node:util';
import type { Pod } from '../objects/pod.ts';
import { type PodSnapshot, isFinished } from '../pods/pod.ts';
import type { LabelSelector } from '../cluster/guards/label-selector.ts';
import type { ApiError, KubernetesApi, ListOptions, Resource, Stored } from '../cluster/api/api.ts';
import { Informer } from '../cluster/api/informer.ts';
import type { ProtectedNamespaces } from './protected-namespaces.ts';
import { type WatchedGuards, maySelect } from './watched-guards.ts';
import { podsIn } from '../cluster/api/resources.ts';

export interface KnownPod extends Pick<PodSnapshot, 'namespace' | 'labels' | 'uid'> {
  /** True if the pod is neither terminating nor finished. */
  readonly runs: boolean;
}

interface PodEvents {
  /** Also called for a deleted pod, with its last known state. */
  readonly onChanged: (pod: KnownPod) => void;
  readonly onFailed: (error: ApiError) => void;
}

type PodWatch = Informer<KnownPod, Stored<Pod>>;

/** The usual labels of etcd pods. Each needs its own watch, because a selector can't express OR. */
const LIKE_ETCD = [
  ['app', 'etcd'],
  ['app.kubernetes.io/name', 'etcd'],
] as const;

/**
 * The limit on per-namespace watches. Each costs a connection and memory, and their initial lists
 * all run at once and delay reviews.
 */
const MOST_WATCHES = 100;

/**
 * Watches the pods that guards select. Two watches across all namespaces cover pods with the usual
 * etcd labels. Other pods need one watch per namespace, for at most 100 namespaces.
 */
export class PodWatches {
  readonly #api: Pick<KubernetesApi, 'watch'>;
  readonly #events: PodEvents;
  /** The watches of single namespaces, by namespace. */
  readonly #own = new Map<string, PodWatch>();
  #likeEtcd: readonly PodWatch[] = [];

  constructor(api: Pick<KubernetesApi, 'watch'>, events: PodEvents) {
    this.#api = api;
    this.#events = events;
  }

  start(): void {
    this.#likeEtcd = LIKE_ETCD.map(([key, value]) =>
      this.#watch(podsIn(null), { labelSelector: `${key}=${value}` }),
    );
  }

  stop(): void {
    for (const watch of this.#likeEtcd) watch.stop();
    for (const watch of this.#own.values()) watch.stop();
    this.#likeEtcd = [];
    this.#own.clear();
  }

  /** All pods with an etcd label, guarded or not, by uid. */
  get likeEtcd(): ReadonlyMap<string | null, KnownPod> {
    return new Map(this.#likeEtcd.flatMap(({ all }) => all.map((pod) => [pod.uid, pod])));
  }

  /**
   * Starts or stops a namespace's own watch, as its guards' selectors require. Null stands for an
   * invalid selector.
   */
  follow(namespace: string, selectors: readonly (LabelSelector | null)[]): void {
    const watch = this.#own.get(namespace);
    if (selectors.every(isLikeEtcd)) {
      watch?.stop();
      this.#own.delete(namespace);
    } else if (watch === undefined && this.#own.size < MOST_WATCHES) {
      // A watch takes only one selector and more guards may be added, so watch all pods.
      this.#own.set(namespace, this.#watch(podsIn(namespace), {}));
    }
  }

  #watch(resource: Resource<Stored<Pod>>, options: ListOptions<Stored<Pod>>): PodWatch {
    const { onChanged, onFailed } = this.#events;
    const watch = new Informer(
      this.#api,
      { resource, options: { ...options, narrowed }, read: knownPod },
      {
        onChanged(pod, before) {
          // The old labels may have matched other guards.
          if (before !== null && !isDeepStrictEqual(before.labels, pod.labels)) onChanged(before);
          onChanged(pod);
        },
        onGone: (last) => onChanged({ ...last, runs: false }),
        onFailed,
      },
    );
    watch.start();
    return watch;
  }
}

function knownPod({ metadata, status }: Stored<Pod>): KnownPod {
  const { uid, namespace = '', labels = {}, deletionTimestamp } = metadata;
  const runs = deletionTimestamp === undefined && !isFinished({ phase: status?.phase });
  return { uid, namespace, labels, runs };
}

/** Strips a pod down to the fields needed here, to save memory during a paginated list. */
function narrowed({ metadata, status }: Stored<Pod>): Stored<Pod> {
  const { name, namespace = '', uid, resourceVersion, labels = {}, deletionTimestamp } = metadata;
  const terminating = deletionTimestamp !== undefined && { deletionTimestamp };
  return {
    metadata: { name, namespace, uid, resourceVersion, labels, ...terminating },
    status: status?.phase === undefined ? {} : { phase: status.phase },
  };
}

/** True if the selector requires one of the usual etcd labels. */
function isLikeEtcd(selector: LabelSelector | null): boolean {
  return LIKE_ETCD.some(([key, value]) => selector?.matchLabels?.[key] === value);
}

/** Counts, for each protected namespace, the running pods that look like etcd and that no guard selects. */
export function unguardedPods(
  guards: WatchedGuards,
  pods: Pick<PodWatches, 'likeEtcd'>,
  namespaces: Pick<ProtectedNamespaces, 'isProtected'>,
): ReadonlyMap<string, number> {
  const counts = new Map<string, number>();
  if (!guards.complete) return counts;
  for (const { namespace, labels, runs } of pods.likeEtcd.values()) {
    const isGuarded = guards.in(namespace).some((guard) => maySelect(guard, labels));
    if (!runs || isGuarded || !namespaces.isProtected(namespace)) continue;
    counts.set(namespace, (counts.get(namespace) ?? 0) + 1);
  }
  return counts;
}
