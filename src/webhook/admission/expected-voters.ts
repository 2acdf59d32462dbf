import { buildClusterView, toViewForStatus, type ClusterView } from '../../decision/cluster-view.ts';
import type { Answer, Guard } from '../../decision/situation.ts';
import type { GuardedCluster } from './guard-source.ts';

/** True if the cluster once had more voters than its member list has now. */
export function hasLostVoters({ formerVoters }: GuardedCluster, view: ClusterView | null): boolean {
  return view?.memberListState === 'agreed' && view.voters < (formerVoters?.count ?? 0);
}

/**
 * Returns the cluster's guard. If the member list has lost voters, sets the guard's `voters` to the former voter count
 * or the StatefulSets' replica count, whichever is lower. The replica count is lower after a scale-down. If
 * `readReplicas` fails, `fallbackReplicas` is used. A count of 0 means that no more voters are expected than the member
 * list has.
 */
export async function readGuardWithExpectedVoters(
  cluster: GuardedCluster,
  view: ClusterView | null,
  timeoutMs: number,
  fallbackReplicas = 0,
): Promise<Guard> {
  const { guard, formerVoters } = cluster;
  if (formerVoters === undefined || !hasLostVoters(cluster, view)) return guard;
  const replicas = (await formerVoters.readReplicas(timeoutMs)) ?? fallbackReplicas;
  return { ...guard, voters: Math.min(formerVoters.count, replicas) };
}

/** Builds the view for the status from a complete round of answers, using the expected number of voters. */
export async function readCurrentView(
  cluster: GuardedCluster,
  answers: ReadonlyMap<string, Answer>,
  timeoutMs: number,
  fallbackReplicas = 0,
): Promise<ClusterView> {
  const view = toViewForStatus(buildClusterView(cluster, answers));
  const guard = await readGuardWithExpectedVoters(cluster, view, timeoutMs, fallbackReplicas);
  return guard === cluster.guard ? view : buildClusterView({ ...cluster, guard }, answers);
}
