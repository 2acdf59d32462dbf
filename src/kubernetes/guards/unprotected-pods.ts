import { isJobPod } from '../members/pod-facts.ts';
import type { PodSnapshot } from '../../pods/pod.ts';
import { looksLikeMember } from '../../pods/signs.ts';
import { onApiError, type ApiGetter, API_TIMEOUT_MS } from '../api/api.ts';
import {
  isClosedByName,
  filtersForEtcdPods,
  findNamespaceGap,
  type NamespaceLabels,
  type WebhookScope,
  type ProtectionGap,
} from './protection.ts';
import { NAMESPACES } from '../api/resources.ts';
import { PROTECT_LABEL } from '../../objects/protect-label.ts';

/**
 * The label that users are advised to add so that a pod or a PVC looks like etcd. Any label with the value `etcd` would
 * work; this one is harmless because no selector uses it.
 */
export const SUGGESTED_LABEL = 'etcd-guard.io/runs=etcd';

/** What the webhook configuration and the namespace's labels mean for the pods of one guard. */
export interface Protection {
  /** Why their deletions are not reviewed. Null if they are reviewed, or if that is not known. */
  readonly protectionGap: ProtectionGap | null;
  /** True if, while etcd-guard is down, requests are denied only for the pods and PVCs that fails-closed.ts names. */
  readonly closedByName?: boolean | undefined;
  /** True if the namespace is labelled `disabled`, so that the admission policy keeps none of its PVCs either. */
  readonly isOptedOut?: boolean;
}

export function findProtection(
  scope: WebhookScope,
  namespace: NamespaceLabels,
  pods: readonly PodSnapshot[],
): Protection {
  return {
    protectionGap: findProtectionGap(scope, namespace, pods),
    closedByName: isClosedByName(scope, namespace),
    isOptedOut: namespace.labels[PROTECT_LABEL] === 'disabled',
  };
}

/**
 * Returns why deletions of these pods are not reviewed: their namespace is excluded, or they don't
 * look like etcd. Returns null if they are reviewed.
 */
function findProtectionGap(
  scope: WebhookScope,
  namespace: NamespaceLabels,
  pods: readonly PodSnapshot[],
): ProtectionGap | null {
  const namespaceGap = findNamespaceGap(scope, namespace);
  if (namespaceGap !== null || !filtersForEtcdPods(scope, namespace)) return namespaceGap;
  const unprotectedPods = pods.filter((pod) => !looksLikeMember(pod) && !isJobPod(pod));
  if (unprotectedPods.length === 0) return null;
  const names = unprotectedPods.map(({ name }) => name);
  const owners = new Set(
    unprotectedPods.flatMap(({ owner }) => (owner === null ? [] : [`${owner.kind} ${owner.name}`])),
  );
  const templateAdvice =
    owners.size === 0 ? '' : `, and add the same label to the pod template of ${[...owners].join(', ')}`;
  const message = `${names.join(', ')} don't look like etcd, so the API server does not ask etcd-guard before it deletes them: kubectl label pod -n ${namespace.name} ${names.join(' ')} ${SUGGESTED_LABEL}${templateAdvice}`;
  return { reason: 'NoSignOfEtcd', message, pods: names };
}

/** Reads the namespace and returns the protection of these pods. Reports no gap if a read fails. */
export async function readProtection(
  api: ApiGetter,
  namespaceName: string,
  scope: Promise<WebhookScope>,
  pods: readonly PodSnapshot[],
): Promise<Protection> {
  const requests = Promise.all([scope, api.get(NAMESPACES, namespaceName, API_TIMEOUT_MS)]);
  const [webhookScope, namespace] = await requests.catch(onApiError([null, null]));
  if (namespace === null) return { protectionGap: null };
  return findProtection(webhookScope, { name: namespaceName, labels: namespace.metadata.labels ?? {} }, pods);
}
