import type { OwnerReference } from '../../objects/metadata.ts';
import type { KubernetesObject, ObjectMeta } from '../api/api.ts';
import type { LivePod } from '../members/live-pod.ts';
import type { EtcdGuard } from './guard-resource.ts';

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

/**
 * If the EtcdGuard is auto-made, removes the IPs of pods on the host network. Those IPs belong to a node, so a tenant's
 * pod could otherwise make etcd-guard connect to the node's ports.
 */
export function hideHostNetworkIps({ metadata }: KubernetesObject, pods: readonly LivePod[]): readonly LivePod[] {
  if (!isAutoMade(metadata)) return pods;
  return pods.map((pod) => (pod.hostNetwork ? { ...pod, podIps: [] } : pod));
}
