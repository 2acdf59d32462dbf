import type {
  ApiError,
  KubernetesApi,
  KubernetesObject,
  ListOptions,
  Resource,
} from '../../../kubernetes/api/api.ts';
import { Informer } from '../../../kubernetes/api/informer.ts';
import { NAMESPACES, podsIn, statefulSetsIn } from '../../../kubernetes/api/resources.ts';
import { guardsIn, parseGuardStatus } from '../../../kubernetes/guards/guard-resource.ts';
import { ServiceWatch } from './service-watch.ts';
import { mayBeEtcd, stripSetUnlessEtcd } from './stateful-etcd.ts';

/**
 * Calls `onChanged` for each relevant change in a namespace that has an etcd or a guard. The watches only trigger
 * reconciles, which read everything again.
 */
export function watchTriggers(
  api: Pick<KubernetesApi, 'watch' | 'list'>,
  onChanged: (namespace: string) => void,
  onFailed: (error: ApiError) => void,
): { stop(): void } {
  /** `relevantState` returns what is relevant besides the object's spec, labels and owners, or null to ignore the object. */
  const watch = <Kind extends KubernetesObject>(
    resource: Resource<Kind>,
    options: ListOptions<Kind>,
    relevantState: (object: Kind) => unknown,
    notify = onChanged,
  ) => {
    const read = (object: Kind) => buildTrigger(object, relevantState(object));
    return new Informer(
      api,
      { resource, options, read },
      {
        onChanged(current, before) {
          if (current.digest !== before?.digest) notify(current.namespace);
        },
        onDeleted: ({ namespace }) => notify(namespace),
        onFailed,
      },
    );
  };
  const contentInformers = [
    watch(statefulSetsIn(null), { transform: stripSetUnlessEtcd }, (set) =>
      mayBeEtcd(set) ? [set.status] : null,
    ),
    watch(guardsIn(null), {}, (guard) => {
      const { observedGeneration, health, expectedVoters, leader, quorumSeenTime } =
        parseGuardStatus(guard);
      return [observedGeneration, health, expectedVoters, leader === undefined, quorumSeenTime];
    }),
    // Finds other etcds by their labels, since watching all pods would be too expensive.
    ...['app=etcd', 'app.kubernetes.io/name=etcd'].map((label) => {
      const labelSelector = `${label},!statefulset.kubernetes.io/pod-name`;
      return watch(podsIn(null), { labelSelector }, ({ status }) => status?.phase);
    }),
  ];
  const notifyIfInUse = (name: string): void => {
    const hasContent = contentInformers.some(
      (informer) => informer.listInNamespace(name).length > 0,
    );
    if (hasContent || services.mayHaveEtcd(name)) onChanged(name);
  };
  const services = new ServiceWatch(api, { onChanged: notifyIfInUse, onFailed });
  const informers = [
    ...contentInformers,
    services,
    watch(NAMESPACES, { metadataOnly: true }, () => '', notifyIfInUse),
  ];
  for (const informer of informers) informer.start();
  return { stop: () => informers.forEach((informer) => informer.stop()) };
}

/** Returns the object's namespace, and a digest that changes whenever a reconcile is needed. */
function buildTrigger({ metadata }: KubernetesObject, relevantState: unknown) {
  if (relevantState === null) return null;
  const { name, namespace = name, uid, generation, labels, deletionTimestamp } = metadata;
  const owners = metadata.ownerReferences;
  const annotationKeys = Object.keys(metadata.annotations ?? {});
  const relevantFields = [
    uid,
    generation,
    labels,
    annotationKeys,
    owners,
    deletionTimestamp,
    relevantState,
  ];
  return { namespace, digest: JSON.stringify(relevantFields) };
}
