import type { CustomResourceOwner } from '../../decision/situation.ts';
import type { OwnerReference } from '../../objects/metadata.ts';

/** Matches the API groups of Kubernetes' built-in workloads. The empty alternative is the core group. */
const BUILT_IN_GROUPS = /^(|apps|batch|extensions)$/;

/** Returns an object's controller if it is a custom resource, as with an operator's pods; otherwise null. */
export function toCustomResourceOwner(
  controller: Pick<OwnerReference, 'apiVersion' | 'kind' | 'name'> | null | undefined,
): CustomResourceOwner | null {
  if (controller === null || controller === undefined) return null;
  const [, group = ''] = /^(.*)\//.exec(controller.apiVersion) ?? [];
  return BUILT_IN_GROUPS.test(group) ? null : { group, kind: controller.kind, name: controller.name };
}
