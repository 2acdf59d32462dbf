import { listOf, recordOf, stringOf, type Json } from '../../text/json.ts';

/** What makes pods, or their StatefulSet, in the place of Kubernetes' own controllers. */
export interface Operated {
  /** `EtcdCluster kv` */
  readonly owner: string;
  readonly group: string;
}

/**
 * Whose operator replaces these pods itself; null: Kubernetes does. `statefulSet` is the one that owns them, if it is
 * known: one that is `OnDelete` waits for somebody to delete its pods.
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

/** The groups of its own workloads. */
const KUBERNETES = /^(|apps|batch|extensions)$/;
