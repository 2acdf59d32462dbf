import type { ApiError, KubernetesApi, KubernetesObject, ListOptions, Resource } from '../../kubernetes/api/api.ts';
import { Informer } from '../../kubernetes/api/informer.ts';
import { NAMESPACES, podsIn, statefulSetsIn } from '../../kubernetes/api/resources.ts';
import { listRecordedClaims } from '../../kubernetes/guards/deletion-protection.ts';
import { getEtcdAccess } from '../../kubernetes/guards/etcd-access.ts';
import { guardsIn, parseGuardStatus } from '../../kubernetes/guards/guard-resource.ts';
import { POD_NAME_LABEL } from '../../pods/labels.ts';
import { ServiceWatch } from './service-watch.ts';
import { mayBeEtcd, stripSetUnlessEtcd } from './stateful-etcd.ts';

/**
 * Calls `onChanged` for each relevant change in a namespace that has an etcd or a guard. The watches only trigger
 * auto-protect's reconciles, which read everything again.
 */
export function watchTriggers(
  api: Pick<KubernetesApi, 'watch' | 'list'>,
  onChanged: (namespace: string) => void,
  onFailed: (error: ApiError) => void,
): { stop(): void } {
  /**
   * Creates an informer that calls `notify` when an object's spec, labels or owners change, or when the value that
   * `relevantState` returns for it changes. If that value is null, the object is ignored.
   */
  const watch = <Kind extends KubernetesObject>(
    resource: Resource<Kind>,
    options: ListOptions<Kind>,
    relevantState: (object: Kind) => unknown,
    notify = onChanged,
  ) => {
    const convert = (object: Kind) => buildTrigger(object, relevantState(object));
    return new Informer(
      api,
      { resource, options, convert },
      {
        onChanged(current, before) {
          if (current.digest !== before?.digest) notify(current.namespace);
        },
        onDeleted: ({ namespace }) => notify(namespace),
        onFailed,
      },
    );
  };
  const etcdAndGuardInformers = [
    watch(statefulSetsIn(null), { transform: stripSetUnlessEtcd }, (set) => (mayBeEtcd(set) ? [set.status] : null)),
    watch(guardsIn(null), {}, (guard) => {
      const {
        observedGeneration,
        health,
        expectedVoters,
        leader,
        quorumSeenTime,
        members = [],
      } = parseGuardStatus(guard);
      // Learners and pods without a member count for `policy.quorum`, and change no other field.
      const counts = [members.filter(({ id }) => id !== undefined).length, members.length];
      return [
        observedGeneration,
        health,
        expectedVoters,
        leader === undefined,
        quorumSeenTime,
        getEtcdAccess(guard).kind,
        counts,
        listRecordedClaims(guard),
      ];
    }),
    // For etcds without a StatefulSet, watch the pods that have an etcd label. Watching all pods is too expensive.
    ...['app=etcd', 'app.kubernetes.io/name=etcd'].map((label) => {
      const labelSelector = `${label},!${POD_NAME_LABEL}`;
      return watch(podsIn(null), { labelSelector }, ({ status }) => status?.phase);
    }),
  ];
  const notifyIfHasEtcdOrGuard = (name: string): void => {
    const hasEtcdOrGuard = etcdAndGuardInformers.some((informer) => informer.listInNamespace(name).length > 0);
    if (hasEtcdOrGuard || services.mayHaveEtcd(name)) onChanged(name);
  };
  const services = new ServiceWatch(api, { onChanged: notifyIfHasEtcdOrGuard, onFailed });
  const informers = [
    ...etcdAndGuardInformers,
    services,
    // Only a namespace's metadata matters, so its relevant state is a constant.
    watch(NAMESPACES, { metadataOnly: true }, () => '', notifyIfHasEtcdOrGuard),
  ];
  for (const informer of informers) informer.start();
  return { stop: () => informers.forEach((informer) => informer.stop()) };
}

/**
 * Returns the object's namespace, and a digest that changes whenever a reconcile is needed. Returns null for an object
 * that is ignored.
 */
function buildTrigger({ metadata }: KubernetesObject, relevantState: unknown) {
  if (relevantState === null) return null;
  const { name, namespace = name, uid, generation, labels, deletionTimestamp } = metadata;
  const owners = metadata.ownerReferences;
  const annotationKeys = Object.keys(metadata.annotations ?? {});
  const relevantFields = [uid, generation, labels, annotationKeys, owners, deletionTimestamp, relevantState];
  return { namespace, digest: JSON.stringify(relevantFields) };
}
