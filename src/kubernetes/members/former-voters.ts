import type { GuardedCluster } from '../../webhook/admission/guard-source.ts';
import type { StatefulSet } from '../../objects/kinds.ts';
import { type ApiGetter, nullIfUnreadable } from '../api/api.ts';
import type { EtcdGuard } from '../guards/guard-resource.ts';
import type { LivePod } from './live-pod.ts';
import { statefulSetsIn, isStatefulSet } from '../api/resources.ts';

/** The timeout for reading a StatefulSet. If it expires, a review counts only the voters in etcd's member list. */
const STATEFUL_SET_TIMEOUT_MS = 1_000;

/**
 * Returns the voter count in the guard's status, and a function that reads the StatefulSets' `spec.replicas`. If etcd
 * now has fewer voters, the replica count shows whether it was scaled down on purpose. Returns an empty object if the
 * status has no count, or if the spec sets `members.voters`.
 */
export function getFormerVoters(
  { namespace, spec, status }: EtcdGuard,
  pods: readonly LivePod[],
  api: ApiGetter,
): Pick<GuardedCluster, 'formerVoters'> {
  const { voters = 0, expectedVoters: count = voters } = status;
  if (spec.members.voters !== undefined || count === 0) return {};
  return { formerVoters: { count, readReplicas: (timeoutMs) => readReplicas(namespace, pods, api, timeoutMs) } };
}

/** Like `readOwnerReplicas`, but returns null if a read fails. */
export function readReplicas(namespace: string, pods: readonly LivePod[], api: ApiGetter, timeoutMs: number) {
  const read = (name: string) => api.get(statefulSetsIn(namespace), name, Math.min(STATEFUL_SET_TIMEOUT_MS, timeoutMs));
  return readOwnerReplicas(pods, read).catch(() => null);
}

/**
 * Sums the replicas of the pods' StatefulSets. Returns 0 if no pod has a StatefulSet, or if a StatefulSet does not
 * exist or may not be read.
 */
async function readOwnerReplicas(
  pods: readonly LivePod[],
  read: (name: string) => Promise<StatefulSet | null>,
): Promise<number> {
  const names = new Set(pods.flatMap(({ owner }) => (owner && isStatefulSet(owner) ? owner.name : [])));
  const sets = await Promise.all([...names].map((name) => nullIfUnreadable(read(name))));
  const counts = sets.map((set) => set?.spec?.replicas);
  return counts.every((count) => count !== undefined) ? counts.reduce((a, b) => a + b, 0) : 0;
}
