import { listOf, recordOf, stringOf, type Json } from '../../text/json.ts';

/** A custom resource whose operator manages pods or their StatefulSet. */
export interface Operated {
  /** Its kind and name, such as `EtcdCluster kv`. */
  readonly owner: string;
  readonly group: string;
}

/**
 * Returns the custom resource whose operator replaces this pod, or null if Kubernetes does.
 * `statefulSet` is the pod's owner, if known. With the `OnDelete` strategy, the StatefulSet's own
 * controller deletes the pods.
 */
export function operatedBy(pod: Json, statefulSet: Json | null): Operated | null {
  const strategy = recordOf(recordOf(statefulSet?.['spec'])['updateStrategy']);
  const object = strategy['type'] === 'OnDelete' ? statefulSet : pod;
  const owner = listOf(recordOf(object?.['metadata'])['ownerReferences'])
    .map(recordOf)
    .find(({ controller }) => controller === true);
  const [, group = ''] = /^(.*)\//.exec(stringOf(owner?.['apiVersion'])) ?? [];
  if (owner === undefined || KUBERNETES.test(group)) return null;
  return { owner: `${stringOf(owner['kind'])} ${stringOf(owner['name'])}`, group };
}

/** Matches the API groups of Kubernetes' built-in workloads. */
const KUBERNETES = /^(|apps|batch|extensions)$/;
