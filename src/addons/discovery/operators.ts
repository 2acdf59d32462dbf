import type { StatefulSet } from '../../objects/kinds.ts';
import type { Pod } from '../../objects/pod.ts';

/** A custom resource whose operator manages pods or their StatefulSet. */
export interface OperatorOwner {
  /** Its kind and name, such as `EtcdCluster kv`. */
  readonly owner: string;
  readonly group: string;
}

/**
 * Returns the custom resource whose operator replaces this pod, or null if Kubernetes does. `statefulSet` is the pod's
 * owner, if known. With the `OnDelete` strategy, the pods are deleted by the operator that owns the StatefulSet.
 */
export function findOperatorOwner(pod: Pod, statefulSet: StatefulSet | null): OperatorOwner | null {
  const object = statefulSet !== null && isUpdatedOnDelete(statefulSet) ? statefulSet : pod;
  const owner = object.metadata?.ownerReferences?.find(({ controller }) => controller === true);
  if (owner === undefined) return null;
  const [, group = ''] = /^(.*)\//.exec(owner.apiVersion) ?? [];
  if (BUILT_IN_GROUPS.test(group)) return null;
  return { owner: `${owner.kind} ${owner.name}`, group };
}

function isUpdatedOnDelete({ spec }: StatefulSet): boolean {
  return spec?.updateStrategy?.type === 'OnDelete';
}

/** Matches the API groups of Kubernetes' built-in workloads. */
const BUILT_IN_GROUPS = /^(|apps|batch|extensions)$/;
