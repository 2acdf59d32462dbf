import type { AnyObject } from '../../../objects/metadata.ts';
import type { Pod } from '../../../objects/pod.ts';
import { PROTECT_LABEL, type ReconcileResult } from './findings.ts';
import type { NamespaceState } from './namespace-state.ts';

/** These namespaces are never protected, so that Kubernetes and etcd-guard can always repair themselves. */
const SYSTEM_NAMESPACES = new Set(['kube-system', 'etcd-guard']);

/** Why an etcd must have no auto-made guard, as the Event of a deleted guard says it. */
export const EXCLUSIONS = {
  OptedOut: `its namespace, StatefulSet or pod template has the label ${PROTECT_LABEL}=disabled`,
  SystemNamespace: 'its namespace is never protected',
  HostNetwork: 'its pods are on the host network',
} as const;

/** Returns why the etcd of this pod or pod template must have no auto-made guard, or null if it may have one. */
export function findExclusion(
  { name, namespace }: NamespaceState,
  pod: Pod,
  statefulSet: AnyObject = {},
): keyof typeof EXCLUSIONS | null {
  if ([namespace, statefulSet, pod].some(isOptedOut)) return 'OptedOut';
  if (SYSTEM_NAMESPACES.has(name)) return 'SystemNamespace';
  return pod.spec?.hostNetwork === true ? 'HostNetwork' : null;
}

/** True only for the value `disabled`: whoever writes `true` or `yes` does not want less protection. */
export function isOptedOut({ metadata }: AnyObject): boolean {
  return metadata?.labels?.[PROTECT_LABEL] === 'disabled';
}

/**
 * Returns `LabelRemoved` if the namespace's label was removed, or has a value that no webhook selects. Auto-protect
 * does not restore the label, since that would be a fight with whichever tool changed it.
 */
export function findLabelProblem({
  namespace,
  autoGuards,
}: NamespaceState): ReconcileResult | null {
  const value = namespace.metadata.labels?.[PROTECT_LABEL];
  // The label is written before the first guard, so a guard shows that the namespace once had it.
  if (value === undefined) return autoGuards.length > 0 ? { reason: 'LabelRemoved' } : null;
  return ['auto', 'enabled'].includes(value)
    ? null
    : { reason: 'LabelRemoved', why: value || '""' };
}
