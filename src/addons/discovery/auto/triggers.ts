import type {
  ApiError,
  KubernetesApi,
  KubernetesObject,
  ListOptions,
  Resource,
} from '../../../cluster/api/api.ts';
import { Informer } from '../../../cluster/api/informer.ts';
import { NAMESPACES, podsIn, statefulSetsIn } from '../../../cluster/api/resources.ts';
import { guardsIn } from '../../../cluster/guards/guard-resource.ts';
import { fieldOf, recordOf } from '../../../text/json.ts';
import { mayBeEtcd } from './stateful-etcd.ts';

/** Tells of each namespace with an etcd or a guard in which something that matters has changed. Nothing is decided by it. */
export function watchTriggers(
  api: Pick<KubernetesApi, 'watch'>,
  onChanged: (namespace: string) => void,
  onFailed: (error: ApiError) => void,
): { stop(): void } {
  /** `more` is what matters of an object besides its spec, labels and owners; null: nothing of it does. */
  const watch = (
    resource: Resource,
    options: ListOptions,
    more: (object: KubernetesObject) => unknown,
    tell = onChanged,
  ) => {
    const read = (object: KubernetesObject) => triggerOf(object, more(object));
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
    watch(statefulSetsIn(null), { narrowed }, (set) => (mayBeEtcd(set) ? [set['status']] : null)),
    watch(guardsIn(null), {}, ({ status }) => {
      const { observedGeneration, health, expectedVoters, leader, quorumSeenTime } =
        recordOf(status);
      return [observedGeneration, health, expectedVoters, leader === undefined, quorumSeenTime];
    }),
    // For etcds without a StatefulSet; a watch of all pods would cost more than all the rest.
    ...['app=etcd', 'app.kubernetes.io/name=etcd'].map((label) => {
      const labelSelector = `${label},!statefulset.kubernetes.io/pod-name`;
      return watch(podsIn(null), { labelSelector }, ({ status }) => fieldOf(status, 'phase'));
    }),
  ];
  const ifUsed = (name: string): void => {
    if (contents.some((informer) => informer.in(name).length > 0)) onChanged(name);
  };
  const all = [...contents, watch(NAMESPACES, { metadataOnly: true }, () => '', ifUsed)];
  for (const informer of all) informer.start();
  return { stop: () => all.forEach((informer) => informer.stop()) };
}

function triggerOf({ metadata }: KubernetesObject, more: unknown) {
  if (more === null) return null;
  const { name, namespace = name, uid, generation, labels, deletionTimestamp } = metadata;
  const owners = fieldOf(metadata, 'ownerReferences');
  const annotated = Object.keys(metadata.annotations ?? {});
  const matters = [uid, generation, labels, annotated, owners, deletionTimestamp, more];
  return { namespace, digest: JSON.stringify(matters) };
}

/** What a list keeps until all of its pages have come. */
function narrowed(set: KubernetesObject): KubernetesObject {
  const { name, namespace = '', uid, resourceVersion } = set.metadata;
  return mayBeEtcd(set) ? set : { metadata: { name, namespace, uid, resourceVersion } };
}
