import { labelSelector } from '../kubernetes/guards/schema.ts';
import type { LabelSelector } from '../kubernetes/guards/label-selector.ts';
import { toCustomResourceOwner } from '../kubernetes/members/custom-owner.ts';
import type { Service } from '../objects/kinds.ts';
import type { AnyObject, OwnerReference } from '../objects/metadata.ts';
import type { Pod } from '../objects/pod.ts';
import { nonEmpty } from '../text/json.ts';

/**
 * The `policy.handOff` of discovered guards: the callers for whom etcd-guard moves leadership instead of denying the
 * leader's deletion. The list includes all service accounts, because operators and autoscalers run as service accounts
 * and would retry a denied deletion forever.
 */
export const AUTOMATED_CALLERS = ['Evictions', 'Controllers', 'group:system:serviceaccounts'];

/** Returns the owner that is the object's controller, or null if it has none. */
export function findController({ metadata }: AnyObject): OwnerReference | null {
  return metadata?.ownerReferences?.find(({ controller }) => controller === true) ?? null;
}

/** True if the object's controller is a custom resource. */
export function isOwnedByOperator(object: AnyObject): boolean {
  return toCustomResourceOwner(findController(object)) !== null;
}

/**
 * Returns the name of the Service that gives an operator's pod its DNS name, or null for other pods. That Service
 * identifies the pod's etcd cluster. The pod's owner and labels are unsuitable for this: they may differ between
 * members, and may change while a member joins.
 */
export function getOperatorServiceName(pod: Pod): string | null {
  return isOwnedByOperator(pod) ? nonEmpty(pod.spec?.subdomain) : null;
}

/** Returns the selector of a headless Service. Returns null if the Service is not headless or has no selector. */
export function getHeadlessSelector({ spec }: Service): LabelSelector | null {
  if (spec?.clusterIP !== 'None' || Object.keys(spec.selector ?? {}).length === 0) return null;
  return labelSelector.safeParse({ matchLabels: spec.selector }).data ?? null;
}
