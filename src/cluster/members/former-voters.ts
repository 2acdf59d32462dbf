import type { GuardedCluster } from '../../webhook/admission/guard-source.ts';
import { fieldOf } from '../../text/json.ts';
import type { ApiGetter } from '../api/api.ts';
import type { EtcdGuard } from '../guards/guard-resource.ts';
import type { LivePod } from './live-pod.ts';
import { statefulSetsIn, isStatefulSet } from '../api/resources.ts';

/** The longest that one StatefulSet may take: without it the member list alone counts. */
const STATEFUL_SET_MS = 1_000;

/**
 * How many voters the cluster has had, by its status, of which as many are expected as its StatefulSets have
 * replicas now: it may have been scaled down. Nothing where the guard names a number itself.
 */
export function formerVotersOf(
  { spec, status }: EtcdGuard,
  pods: readonly LivePod[],
  reads: ApiGetter,
): Pick<GuardedCluster, 'formerVoters'> {
  const { voters = 0, expectedVoters: count = voters } = status;
  if (spec.members.voters !== undefined || count === 0) return {};
  const expected = async (withinMs: number): Promise<number> =>
    Math.min(count, await replicasOwning(pods, reads, withinMs));
  return { formerVoters: { count, expected } };
}

/** Sums the replicas of the pods' StatefulSets; 0: there is none, or one can't be read. Never rejects. */
async function replicasOwning(
  pods: readonly LivePod[],
  reads: ApiGetter,
  withinMs: number,
): Promise<number> {
  const owners = new Map(
    pods.flatMap(({ namespace, owner }) =>
      owner !== null && isStatefulSet(owner)
        ? [[owner.name, statefulSetsIn(namespace)] as const]
        : [],
    ),
  );
  const timeoutMs = Math.min(STATEFUL_SET_MS, withinMs);
  const counts = await Promise.all(
    [...owners].map(async ([name, resource]) => {
      const found = await reads.get(resource, name, timeoutMs).catch(() => null);
      const replicas = fieldOf(fieldOf(found, 'spec'), 'replicas');
      return typeof replicas === 'number' ? replicas : null;
    }),
  );
  return counts.includes(null) ? 0 : counts.reduce<number>((sum, count) => sum + (count ?? 0), 0);
}
