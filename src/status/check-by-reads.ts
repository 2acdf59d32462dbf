import type { ClusterView } from '../decision/cluster-view.ts';
import { usesMetrics } from '../decision/etcd-access.ts';
import { isInDoubt, listHealthyVoters, withReadResults } from '../decision/read-results.ts';
import type { RoundOptions } from '../etcd/types.ts';
import type { GuardedCluster } from '../webhook/admission/guard-source.ts';
import type { RoundResult } from './cluster-status.ts';

/** Has each voter that looks healthy serve a linearizable read, and returns the view with the results. */
export async function checkByReads(
  { etcd, endpoints }: GuardedCluster,
  { answers, view }: RoundResult,
  timeoutMs: number,
  options: RoundOptions = {},
): Promise<ClusterView> {
  const pods = new Set(listHealthyVoters(view).flatMap((voter) => voter.pods));
  const answering = endpoints.filter(({ pod }) => pods.has(pod) && answers.get(pod)?.kind === 'status');
  return withReadResults(view, { answers, proof: await etcd.prove(answering, timeoutMs, options) });
}

/** Like `checkByReads`, but sends no read unless a voter is in doubt. By metrics, only a read can show an alarm. */
export async function checkByReadsIfInDoubt(
  cluster: GuardedCluster,
  round: RoundResult,
  timeoutMs: number,
  options: RoundOptions = {},
): Promise<ClusterView> {
  const isByMetrics = usesMetrics(cluster.guard);
  const hasDoubt = listHealthyVoters(round.view).some((voter) => isByMetrics || isInDoubt(voter, cluster.pods));
  return hasDoubt ? checkByReads(cluster, round, timeoutMs, options) : round.view;
}
