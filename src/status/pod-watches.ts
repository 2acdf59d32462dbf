import { isDeepStrictEqual } from 'node:util';
import { fieldOf } from '../text/json.ts';
import { type PodSnapshot, isFinished } from '../pods/pod.ts';
import type { LabelSelector } from '../cluster/guards/label-selector.ts';
import type {
  ApiError,
  KubernetesApi,
  KubernetesObject,
  ListOptions,
  Resource,
} from '../cluster/api/api.ts';
import { Informer } from '../cluster/api/informer.ts';
import type { ProtectedNamespaces } from './protected-namespaces.ts';
import { type WatchedGuards, maySelect } from './watched-guards.ts';
import { podsIn } from '../cluster/api/resources.ts';

export interface KnownPod extends Pick<PodSnapshot, 'namespace' | 'labels' | 'uid'> {
  /** Neither terminating nor ended. */
  readonly runs: boolean;
}

interface PodEvents {
  /** Also of a pod that is gone, as it was last known. */
  readonly onChanged: (pod: KnownPod) => void;
  readonly onFailed: (error: ApiError) => void;
}

type PodWatch = Informer<KnownPod>;

/** The labels that pods of etcd have, one watch of all namespaces for each: a selector can't say "or". */
const LIKE_ETCD = [
  ['app', 'etcd'],
  ['app.kubernetes.io/name', 'etcd'],
] as const;

/**
 * Each watch is a connection and some memory, and all begin with a list at the same moment, for which
 * reviews would have to wait.
 */
const MOST_WATCHES = 100;

/**
 * Follows the pods that guards select. Those that are labelled as etcd by two watches, however many guards there
 * are; others by a watch for each of the first hundred namespaces.
 */
export class PodWatches {
  readonly #api: Pick<KubernetesApi, 'watch'>;
  readonly #events: PodEvents;
  /** By namespace. */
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

  /** All pods that are labelled as etcd, guarded or not, by uid. */
  get likeEtcd(): ReadonlyMap<string | null, KnownPod> {
    return new Map(this.#likeEtcd.flatMap(({ all }) => all.map((pod) => [pod.uid, pod])));
  }

  /** Follows what the guards of a namespace may select; null is a selector that can't be read. */
  follow(namespace: string, selectors: readonly (LabelSelector | null)[]): void {
    const watch = this.#own.get(namespace);
    if (selectors.every(isLikeEtcd)) {
      watch?.stop();
      this.#own.delete(namespace);
    } else if (watch === undefined && this.#own.size < MOST_WATCHES) {
      // A list takes one selector, and other guards may come: all pods of the namespace are followed.
      this.#own.set(namespace, this.#watch(podsIn(namespace), {}));
    }
  }

  #watch(resource: Resource, options: ListOptions): PodWatch {
    const { onChanged, onFailed } = this.#events;
    const watch = new Informer(
      this.#api,
      { resource, options: { ...options, narrowed }, read: knownPod },
      {
        onChanged(pod, before) {
          // Other guards may have selected it until now.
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

function knownPod({ metadata, status }: KubernetesObject): KnownPod {
  const { uid, namespace = '', labels = {}, deletionTimestamp } = metadata;
  const runs = deletionTimestamp === undefined && !isFinished({ phase: fieldOf(status, 'phase') });
  return { uid, namespace, labels, runs };
}

/** What a list keeps of a pod until all of its pages have come. */
function narrowed({ metadata, status }: KubernetesObject): KubernetesObject {
  const { name, namespace = '', uid, resourceVersion, labels = {}, deletionTimestamp } = metadata;
  const terminating = deletionTimestamp !== undefined && { deletionTimestamp };
  return {
    metadata: { name, namespace, uid, resourceVersion, labels, ...terminating },
    status: { phase: fieldOf(status, 'phase') },
  };
}

/** Whether all pods that it selects have one of the labels of etcd. */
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
