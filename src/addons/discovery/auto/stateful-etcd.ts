import type { Stored } from '../../../kubernetes/api/api.ts';
import { LabelIndex } from '../../../kubernetes/guards/label-index.ts';
import { labelSelector } from '../../../kubernetes/guards/schema.ts';
import { getLabels, mayRunEtcd } from '../../../kubernetes/members/member.ts';
import type { StatefulSet } from '../../../objects/kinds.ts';
import type { Pod } from '../../../objects/pod.ts';
import { POD_NAME_LABEL } from '../../../pods/labels.ts';
import { compareNames } from '../../../text/compare-names.ts';
import { isOwnedBy, isPodNameOf, type FoundEtcd } from './found-etcd.ts';

/**
 * Returns the StatefulSets of a namespace that may run etcd, each with its pods. An owner reference can be forged, so a
 * pod counts only if it is also named after the StatefulSet.
 */
export function findStatefulSetEtcds(
  sets: readonly Stored<StatefulSet>[],
  namespacePods: readonly Stored<Pod>[],
): readonly FoundEtcd[] {
  const templates = new Map(sets.map((set) => [set, getTemplatePod(set)]));
  const index = new LabelIndex<Pod>([...namespacePods.filter(comesFromStatefulSet), ...templates.values()]);
  const podsBySetName = Map.groupBy(namespacePods, (pod) => pod.metadata.name.replace(/-\d+$/, ''));
  const etcdTemplates = [...templates].filter(([, template]) => mayRunEtcd(template));
  return etcdTemplates.map(([object, template]) => {
    const { name, uid, generation } = object.metadata;
    const pods = (podsBySetName.get(name) ?? [])
      .filter((pod) => isOwnedBy(pod, uid))
      .toSorted((a, b) => compareNames(b.metadata.name, a.metadata.name));
    // The name also identifies an orphaned pod that this StatefulSet is about to adopt.
    const isOwn = (pod: Pod) => pod === template || isPodNameOf(name, getLabels(pod)[POD_NAME_LABEL] ?? '');
    return {
      kind: 'StatefulSet',
      object,
      owner: { apiVersion: 'apps/v1', kind: 'StatefulSet', name, uid },
      replicas: object.spec?.replicas ?? 1,
      selector: labelSelector.safeParse(object.spec?.selector).data ?? {},
      template,
      pods,
      revision: `${uid}/${generation}`,
      selectPodsOutsideEtcd: (selector) => index.select(selector).filter((pod) => !isOwn(pod)),
    };
  });
}

/** True if a StatefulSet created the pod. A copy of such a pod has the label too, but another name. */
function comesFromStatefulSet({ metadata }: Stored<Pod>): boolean {
  return metadata.labels?.[POD_NAME_LABEL] === metadata.name;
}

export function mayBeEtcd(set: Stored<StatefulSet>): boolean {
  return mayRunEtcd(getTemplatePod(set));
}

/** Strips a StatefulSet that runs no etcd to its identity and pod labels, to save memory while a list is paged. */
export function stripSetUnlessEtcd(set: Stored<StatefulSet>): Stored<StatefulSet> {
  if (mayBeEtcd(set)) return set;
  const { name, namespace = '', uid, resourceVersion } = set.metadata;
  const template = { metadata: { labels: set.spec?.template?.metadata?.labels ?? {} } };
  return { metadata: { name, namespace, uid, resourceVersion }, spec: { template } };
}

/** Returns the StatefulSet's template as a pod with the StatefulSet's name, and the label that each of its pods gets. */
function getTemplatePod({ metadata: { name, namespace = '' }, spec }: Stored<StatefulSet>): Pod {
  const labels = { ...spec?.template?.metadata?.labels, [POD_NAME_LABEL]: '' };
  return { ...spec?.template, metadata: { ...spec?.template?.metadata, name, namespace, labels } };
}
