import type {
  ApiError,
  KubernetesApi,
  KubernetesObject,
  ListOptions,
  Resource,
  Stored,
} from '../../../cluster/api/api.ts';
import { Informer } from '../../../cluster/api/informer.ts';
import { NAMESPACES, podsIn, statefulSetsIn } from '../../../cluster/api/resources.ts';
import { guardsIn, shownIn } from '../../../cluster/guards/guard-resource.ts';
import type { StatefulSet } from '../../../objects/kinds.ts';
import { mayBeEtcd } from './stateful-etcd.ts';

/**
 * Calls `onChanged` for each relevant change in a namespace that has an etcd or a guard. The watches only trigger
 * reconciles, which read everything again.
 */
export function watchTriggers(
  api: Pick<KubernetesApi, 'watch'>,
  onChanged: (namespace: string) => void,
  onFailed: (error: ApiError) => void,
): { stop(): void } {
  /** `more` returns what is relevant besides the object's spec, labels and owners, or null to ignore the object. */
  const watch = <Kind extends KubernetesObject>(
    resource: Resource<Kind>,
    options: ListOptions<Kind>,
    more: (object: Kind) => unknown,
    tell = onChanged,
  ) => {
    const read = (object: Kind) => triggerOf(object, more(object));
    return new Informer(
      api,
      { resource, options, read },
      {
        onChanged(now, before) {
          if (now.digest !== before?.digest) tell(now.namespace);
        },
        onGone: ({ namespace }) => tell(namespace),
        onFailed,
      },
    );
  };
  const contents = [
    watch(statefulSetsIn(null), { narrowed }, (set) => (mayBeEtcd(set) ? [set.status] : null)),
    watch(guardsIn(null), {}, (guard) => {
      const { observedGeneration, health, expectedVoters, leader, quorumSeenTime } = shownIn(guard);
      return [observedGeneration, health, expectedVoters, leader === undefined, quorumSeenTime];
    }),
    // Finds etcds without a StatefulSet by their labels, since watching all pods would be too expensive.
    ...['app=etcd', 'app.kubernetes.io/name=etcd'].map((label) => {
      const labelSelector = `${label},!statefulset.kubernetes.io/pod-name`;
      return watch(podsIn(null), { labelSelector }, ({ status }) => status?.phase);
    }),
  ];
  const ifUsed = (name: string): void => {
    if (contents.some((informer) => informer.in(name).length > 0)) onChanged(name);
  };
  const all = [...contents, watch(NAMESPACES, { metadataOnly: true }, () => '', ifUsed)];
  for (const informer of all) informer.start();
  return { stop: () => all.forEach((informer) => informer.stop()) };
}

/** Returns the object's namespace, and a digest that changes whenever a reconcile is needed. */
function triggerOf({ metadata }: KubernetesObject, more: unknown) {
  if (more === null) return null;
  const { name, namespace = name, uid, generation, labels, deletionTimestamp } = metadata;
  const owners = metadata.ownerReferences;
  const annotated = Object.keys(metadata.annotations ?? {});
  const matters = [uid, generation, labels, annotated, owners, deletionTimestamp, more];
  return { namespace, digest: JSON.stringify(matters) };
}

/** Strips a StatefulSet that runs no etcd down to its identity, to save memory while a list is paged. */
function narrowed(set: Stored<StatefulSet>): Stored<StatefulSet> {
  const { name, namespace = '', uid, resourceVersion } = set.metadata;
  return mayBeEtcd(set) ? set : { metadata: { name, namespace, uid, resourceVersion } };
}
