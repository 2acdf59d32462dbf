import { isOfJob } from '../members/pod-facts.ts';
import type { PodSnapshot } from '../../pods/pod.ts';
import { looksLikeMember } from '../../pods/signs.ts';
import { onApiError, type KubernetesApi } from '../api/api.ts';
import {
  looksForEtcdIn,
  unprotectedIn,
  type NamespaceLabels,
  type Scope,
  type Unprotected,
} from './protection.ts';
import { NAMESPACES } from '../api/resources.ts';

const READ_MS = 3_000;

/** Any label with that value is a sign; this one stands in nobody's selector. */
const LABEL = 'etcd-guard.io/runs=etcd';

/** Names the guarded pods whose deletion nobody judges since they don't look like etcd; null: none. */
export function unaskedAmong(
  scope: Scope,
  namespace: NamespaceLabels,
  pods: readonly PodSnapshot[],
): Unprotected | null {
  if (!looksForEtcdIn(scope, namespace)) return null;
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
  reads: Pick<KubernetesApi, 'get'>,
  name: string,
  scope: Promise<Scope>,
  pods: readonly PodSnapshot[],
): Promise<Unprotected | null> {
  const reading = Promise.all([scope, reads.get(NAMESPACES, name, READ_MS)]);
  const [asked, namespace] = await reading.catch(onApiError([null, null]));
  if (namespace === null) return null;
  const labelled = { name, labels: namespace.metadata.labels ?? {} };
  return unprotectedIn(asked, labelled) ?? unaskedAmong(asked, labelled, pods);
}
