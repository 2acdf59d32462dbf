import { isDataOnly } from '../../decision/etcd-access.ts';
import type { AnyObject } from '../../objects/metadata.ts';
import type { Pod } from '../../objects/pod.ts';
import { PROTECT_LABEL } from '../../objects/protect-label.ts';
import type { ReconcileResult } from './findings.ts';
import { isTerminating, type NamespaceState } from './namespace-state.ts';

/** These namespaces are never protected, so that Kubernetes and etcd-guard can always repair themselves. */
const SYSTEM_NAMESPACES = new Set(['kube-system', 'etcd-guard']);

/**
 * The reasons why auto-protect must not create an EtcdGuard for an etcd. If it created one earlier, it deletes that
 * EtcdGuard and records an Event with the text given here.
 */
export const EXCLUSIONS = {
  OptedOut: `its namespace, StatefulSet, Service or pod template has the label ${PROTECT_LABEL}=disabled`,
  SystemNamespace: 'its namespace is never protected',
  HostNetwork: 'its pods are on the host network',
} as const;

/**
 * Returns why auto-protect must not create an EtcdGuard for an etcd, or null if it may. `pods` are the etcd's pods or
 * its pod template, and `object` is its StatefulSet or Service.
 */
export function findExclusion(
  { name, namespace }: NamespaceState,
  pods: readonly Pod[],
  object: AnyObject = {},
): keyof typeof EXCLUSIONS | null {
  // One pod that opts out must not remove the protection of the others.
  const arePodsOptedOut = pods.length > 0 && pods.every(isOptedOut);
  if (arePodsOptedOut || [namespace, object].some(isOptedOut)) return 'OptedOut';
  if (SYSTEM_NAMESPACES.has(name)) return 'SystemNamespace';
  return pods.some(({ spec }) => spec?.hostNetwork === true) ? 'HostNetwork' : null;
}

/** True only if the label is `disabled`. An unknown value such as `true` or `yes` must not turn protection off. */
export function isOptedOut({ metadata }: AnyObject): boolean {
  return metadata?.labels?.[PROTECT_LABEL] === 'disabled';
}

/**
 * True if the namespace lacks the label, although a guard there needs the webhooks. Whoever wrote that guard wants
 * protection, and tools remove labels that they don't know, so only the value `disabled` opts out.
 */
export function isLabelMissing({ name, namespace, autoGuards, userGuards }: NamespaceState): boolean {
  const hasLabel = namespace.metadata.labels?.[PROTECT_LABEL] !== undefined;
  if (hasLabel || SYSTEM_NAMESPACES.has(name)) return false;
  return [...autoGuards, ...userGuards].some((guard) => !isTerminating(guard.object) && !isDataOnly(guard));
}

/** Returns `LabelRemoved` if the namespace's label is missing, or has a value that no webhook selects. */
export function findNamespaceLabelProblem(state: NamespaceState): ReconcileResult | null {
  const value = state.namespace.metadata.labels?.[PROTECT_LABEL];
  if (value === undefined) return isLabelMissing(state) ? { reason: 'LabelRemoved' } : null;
  return ['auto', 'enabled'].includes(value) ? null : { reason: 'LabelRemoved', why: value || '""' };
}
