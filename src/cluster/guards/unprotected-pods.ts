import { isOfJob } from '../members/pod-facts.ts';
import type { PodSnapshot } from '../../pods/pod.ts';
import { looksLikeMember } from '../../pods/signs.ts';
import { onApiError, type ApiGetter, API_MS } from '../api/api.ts';
import {
  looksForEtcdIn,
  unprotectedIn,
  type NamespaceLabels,
  type Scope,
  type Unprotected,
} from './protection.ts';
import { NAMESPACES } from '../api/resources.ts';

/**
 * The label to suggest. Any label with the value `etcd` would work, but no selector uses this one.
 */
const LABEL = 'etcd-guard.io/runs=etcd';

/**
 * Returns why deletions of these pods are not reviewed: their namespace is excluded, or they don't
 * look like etcd. Returns null if they are reviewed.
 */
export function unprotectedAmong(
  scope: Scope,
  namespace: NamespaceLabels,
  pods: readonly PodSnapshot[],
): Unprotected | null {
  const ofNamespace = unprotectedIn(scope, namespace);
  if (ofNamespace !== null || !looksForEtcdIn(scope, namespace)) return ofNamespace;
  const unasked = pods.filter((pod) => !looksLikeMember(pod) && !isOfJob(pod));
  if (unasked.length === 0) return null;
  const names = unasked.map(({ name }) => name);
  const owners = new Set(
    unasked.flatMap(({ owner }) => (owner === null ? [] : [`${owner.kind} ${owner.name}`])),
  );
  const lasting =
    owners.size === 0 ? '' : `, and label the template of ${[...owners].join(', ')} so`;
  const message = `${names.join(', ')} don't look like etcd, so the API server does not ask the guard before it deletes them: kubectl label pod -n ${namespace.name} ${names.join(' ')} ${LABEL}${lasting}`;
  return { reason: 'NoSignOfEtcd', message, pods: names };
}

/**
 * Reads the namespace and returns why deletions of these pods are not reviewed. Returns null if
 * they are reviewed or a read fails.
 */
export async function unprotectedNow(
  reads: ApiGetter,
  name: string,
  scope: Promise<Scope>,
  pods: readonly PodSnapshot[],
): Promise<Unprotected | null> {
  const reading = Promise.all([scope, reads.get(NAMESPACES, name, API_MS)]);
  const [asked, namespace] = await reading.catch(onApiError([null, null]));
  if (namespace === null) return null;
  return unprotectedAmong(asked, { name, labels: namespace.metadata.labels ?? {} }, pods);
}
