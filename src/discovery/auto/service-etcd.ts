import { hash } from 'node:crypto';
import type { Stored } from '../../kubernetes/api/api.ts';
import { LabelIndex } from '../../kubernetes/guards/label-index.ts';
import type { Service } from '../../objects/kinds.ts';
import type { OwnerReference } from '../../objects/metadata.ts';
import type { Pod } from '../../objects/pod.ts';
import { NOT_A_JOB } from '../clusters.ts';
import { findController, getHeadlessSelector, getOperatorServiceName } from '../operators.ts';
import type { FoundEtcd } from './found-etcd.ts';

/**
 * Finds the etcd clusters that operators run: one for each headless Service that gives an operator's etcd pods their
 * DNS names. A Service that selects no pod counts as a paused etcd if its name is in `guardNames`: the
 * auto-protect guards that match no StatefulSet. The pods must have gone through `stripUnlessEtcd`, which removes the
 * spec of pods that run no etcd.
 */
export function findServiceEtcds(
  services: readonly Stored<Service>[],
  namespacePods: readonly Stored<Pod>[],
  guardNames: ReadonlySet<string>,
): readonly FoundEtcd[] {
  const index = new LabelIndex(namespacePods);
  return services.flatMap((object): readonly FoundEtcd[] => {
    const { name } = object.metadata;
    const selector = getHeadlessSelector(object);
    if (selector === null) return [];
    const selected = index.select({ ...selector, matchExpressions: [NOT_A_JOB] });
    const pods = selected.filter((pod) => getOperatorServiceName(pod) === name).toSorted(compareNewestFirst);
    if (pods.length === 0 && (selected.length > 0 || !guardNames.has(name))) return [];
    const memberPods = new Set(pods);
    const selectsPodsOfOtherService = selected.some((pod) => (getOperatorServiceName(pod) ?? name) !== name);
    const etcd: FoundEtcd = {
      kind: 'Service',
      object,
      owner: pods.length === 0 || selectsPodsOfOtherService ? null : findOwner(object, pods),
      replicas: pods.filter(({ metadata }) => metadata.deletionTimestamp === undefined).length,
      firstPodName: null,
      selector,
      template: null,
      pods,
      // A pod's etcd options are immutable, so a hash of the pods' uids changes whenever the options do.
      revision: hash('sha256', pods.map(({ metadata }) => metadata.uid).join()).slice(0, 16),
      selectPodsOutsideEtcd: (other) => index.select(other).filter((pod) => !memberPods.has(pod)),
    };
    return [etcd];
  });
}

/** Strips a Service down to what auto-protect reads, to save memory while a list is paged. */
export function stripService({ metadata, spec }: Stored<Service>): Stored<Service> {
  const { annotations: _annotations, managedFields: _managedFields, ...strippedMetadata } = metadata;
  return { metadata: strippedMetadata, ...(spec?.clusterIP === 'None' && { spec }) };
}

/** Returns the Service's controller, or else the controller that all pods share, or null. */
function findOwner(service: Service, pods: readonly Pod[]): OwnerReference | null {
  const [first = null, ...rest] = pods.map(findController);
  return findController(service) ?? (rest.every((owner) => owner?.uid === first?.uid) ? first : null);
}

function compareNewestFirst(a: Pod, b: Pod): number {
  return (b.metadata?.creationTimestamp ?? '').localeCompare(a.metadata?.creationTimestamp ?? '');
}
