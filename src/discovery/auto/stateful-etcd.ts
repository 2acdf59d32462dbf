import { isNamedAfter } from '../../decision/ordinals.ts';
import type { Stored } from '../../kubernetes/api/api.ts';
import { LabelIndex } from '../../kubernetes/guards/label-index.ts';
import { labelSelector } from '../../kubernetes/guards/schema.ts';
import { getLabels, mayRunEtcd } from '../../kubernetes/members/member.ts';
import { getFirstOrdinal } from '../../kubernetes/members/stateful-set.ts';
import type { StatefulSet } from '../../objects/kinds.ts';
import type { Pod } from '../../objects/pod.ts';
import { POD_NAME_LABEL, withPodNameLabel } from '../../pods/labels.ts';
import { compareNames } from '../../text/compare-names.ts';
import { isOwnedBy, type FoundEtcd } from './found-etcd.ts';

/**
 * Returns the StatefulSets of a namespace that may run etcd, each with its pods. An owner reference can be forged, so a
 * pod counts only if it is also named after the StatefulSet.
 */
export function findStatefulSetEtcds(
  sets: readonly Stored<StatefulSet>[],
  namespacePods: readonly Stored<Pod>[],
): readonly FoundEtcd[] {
  const templates = new Map(sets.map((set) => [set, getTemplatePod(set)]));
  const index = new LabelIndex<Pod>([...namespacePods, ...templates.values()]);
  const podsBySetName = Map.groupBy(namespacePods, (pod) => pod.metadata.name.replace(/-\d+$/, ''));
  const etcdTemplates = [...templates].filter(([, template]) => mayRunEtcd(template));
  return etcdTemplates.map(([object, template]) => {
    const { name, uid, generation } = object.metadata;
    const pods = (podsBySetName.get(name) ?? [])
      .filter((pod) => isOwnedBy(pod, uid))
      .toSorted((a, b) => compareNames(b.metadata.name, a.metadata.name));
    const setPods = new Set([template, ...pods]);
    // The label also identifies an orphaned pod that this StatefulSet is about to adopt, and a copy of a member's pod.
    const isOwn = (pod: Pod) => setPods.has(pod) || isNamedAfter(getLabels(pod)[POD_NAME_LABEL] ?? '', name);
    return {
      kind: 'StatefulSet',
      object,
      owner: { apiVersion: 'apps/v1', kind: 'StatefulSet', name, uid },
      replicas: object.spec?.replicas ?? 1,
      firstPodName: `${name}-${getFirstOrdinal(object)}`,
      selector: labelSelector.safeParse(object.spec?.selector).data ?? {},
      template,
      pods,
      revision: `${uid}/${generation}`,
      selectPodsOutsideEtcd: (selector) => index.select(selector).filter((pod) => !isOwn(pod)),
    };
  });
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
  const labels = withPodNameLabel(spec?.template?.metadata?.labels);
  return { ...spec?.template, metadata: { ...spec?.template?.metadata, name, namespace, labels } };
}
