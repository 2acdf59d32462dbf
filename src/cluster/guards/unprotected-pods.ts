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

/** Any label with that value is a sign; this one stands in nobody's selector. */
const LABEL = 'etcd-guard.io/runs=etcd';

/**
 * Tells why deletions of these pods are not judged: their namespace is left out, or they don't look like etcd.
 * null: they are.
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

/** Why deletions of these pods of a namespace are not judged; null: they are, or there is no telling. */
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
