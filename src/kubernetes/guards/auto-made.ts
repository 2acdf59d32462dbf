import type { OwnerReference } from '../../objects/metadata.ts';
import type { KubernetesObject, ObjectMeta } from '../api/api.ts';
import type { LivePod } from '../members/live-pod.ts';
import { parseGuard, type EtcdGuard } from './guard-resource.ts';

const LABEL_KEY = 'etcd-guard.io/made-by';
const LABEL_VALUE = 'auto-protect';

/** The label of the EtcdGuards that auto-protect creates. All other guards are called user guards. */
export const AUTO_MADE_LABELS: Readonly<Record<string, string>> = { [LABEL_KEY]: LABEL_VALUE };

/**
 * The annotation with the values that auto-protect wrote last. A spec field that now has another value counts as edited
 * by a user. Unlike managedFields, an annotation survives backup and restore.
 */
export const DISCOVERED_ANNOTATION = 'etcd-guard.io/discovered';

/** True if auto-protect created this EtcdGuard. */
export function isAutoMade({ labels }: Pick<ObjectMeta, 'labels'>): boolean {
  return labels?.[LABEL_KEY] === LABEL_VALUE;
}

/** True if the guard names a client certificate or a password. */
export function hasCredentials({ spec: { members } }: EtcdGuard): boolean {
  return (members.auth ?? members.tls?.secretName ?? members.tls?.keySecret) !== undefined;
}

export function isClaimOwner({ apiVersion, kind }: OwnerReference): boolean {
  return apiVersion === 'v1' && kind === 'PersistentVolumeClaim';
}

/** Any value whose `object` is an EtcdGuard. */
interface HasGuardObject {
  readonly object: { readonly metadata: Pick<ObjectMeta, 'labels'> };
}

/**
 * Returns the guards that apply to a pod, given all guards that select it. User guards take precedence over auto-made
 * guards, with one exception. A user guard that has never seen a quorum may have a wrong port or selector, so it does
 * not replace an auto-made guard that has seen one.
 */
export function keepGuardsWithPrecedence<T extends HasGuardObject>(guards: readonly T[]): readonly T[] {
  const autoMade = guards.filter(({ object }) => isAutoMade(object.metadata));
  if (autoMade.length === 0 || autoMade.length === guards.length) return guards;
  const userGuards = preferUserGuards(guards);
  return autoMade.some(hasSeenQuorumOrIsSuspended) && !userGuards.some(hasSeenQuorumOrIsSuspended)
    ? autoMade
    : userGuards;
}

/** Returns the user guards if there are any, otherwise the auto-made ones. */
export function preferUserGuards<T extends HasGuardObject>(guards: readonly T[]): readonly T[] {
  const userGuards = guards.filter(({ object }) => !isAutoMade(object.metadata));
  return userGuards.length > 0 ? userGuards : guards;
}

/**
 * True if another guard of the same pods might take precedence over this guard. Reservations would then be in the other
 * guard's ledger.
 */
export function mayBeSuperseded({ object, guard }: HasGuardObject & { readonly guard: EtcdGuard | null }): boolean {
  return isAutoMade(object.metadata) || guard?.hasSeenQuorum !== true;
}

/** True if the guard has seen a quorum or a user has suspended it. Either shows that it is not merely misconfigured. */
export function hasSeenQuorumOrIsSuspended({ object }: HasGuardObject): boolean {
  const { guard } = parseGuard(object);
  return guard !== undefined && (guard.hasSeenQuorum || guard.spec.suspend === true);
}

/**
 * If the EtcdGuard is auto-made, removes the IPs of pods on the host network. Those IPs belong to a node, so a tenant's
 * pod could otherwise make etcd-guard connect to the node's ports.
 */
export function hideHostNetworkIps({ metadata }: KubernetesObject, pods: readonly LivePod[]): readonly LivePod[] {
  if (!isAutoMade(metadata)) return pods;
  return pods.map((pod) => (pod.hostNetwork ? { ...pod, podIps: [] } : pod));
}
