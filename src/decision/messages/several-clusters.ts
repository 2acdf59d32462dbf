import { compareNames } from '../../text/compare-names.ts';
import type { ClusterView } from '../cluster-view.ts';
import { NO_CLUSTER_ID, type Answer, type PodFacts, type StatusAnswer } from '../situation.ts';
import { formatNames } from './format.ts';
import { formatRepairLink } from './repair-page.ts';

/** The pods whose members report the same cluster id and member list, and one of their answers. */
interface ClusterGroup {
  readonly pods: readonly string[];
  readonly answer: StatusAnswer;
}

/** Names no pod to replace: pods that were added to a cluster of one can form a larger cluster that is empty. */
const ADVICE = `before you replace a pod, check which cluster has your data: it may be the smaller one. If you have just added replicas, scale back: not every chart can add members. If the clusters are meant to be separate, make the EtcdGuard's selector match only one of them. See ${formatRepairLink('a-member-has-bootstrapped-its-own-cluster')}`;

const CHECK_ADVICE = `before you add or replace a member, check which cluster has your data: the one with the quorum may be empty. See ${formatRepairLink('a-member-has-bootstrapped-its-own-cluster')}`;

/** Says which of an EtcdGuard's pods belongs to which etcd cluster, and what to do about there being several. */
export function describeSeveralClusters(answers: ReadonlyMap<string, Answer> | null): {
  readonly cause: string;
  readonly advice: string;
} {
  const groups = groupByCluster(answers ?? new Map());
  const parts = groups.map(({ pods, answer: { clusterId } }) =>
    clusterId === NO_CLUSTER_ID ? formatNames(pods) : `${formatNames(pods)} for cluster id ${clusterId}`,
  );
  const clusterCount = groups.filter(formsQuorum).length;
  const first = groups.find(formsQuorum);
  if (clusterCount === 1 && first?.answer.fromMetrics?.displacedPods?.length)
    return { cause: describeForeignPods(first.answer.fromMetrics.displacedPods, first.pods), advice: CHECK_ADVICE };
  const count = clusterCount > 2 ? clusterCount : 'two';
  const cause = `its pods answer for ${count} clusters, each with a quorum (${parts.join('; ')})`;
  return { cause, advice: ADVICE };
}

/**
 * Names the pods whose data is of another cluster than the one with the quorum, or returns null if there are none. A
 * member that has bootstrapped an empty cluster looks healthy while the real cluster has no quorum.
 */
export function describeVolumesOfAnotherCluster(
  view: ClusterView | null,
  {
    pods,
    answers,
  }: {
    readonly pods: readonly Pick<PodFacts, 'name' | 'dataRecord'>[];
    readonly answers: ReadonlyMap<string, Answer> | null;
  },
): { readonly cause: string; readonly advice: string } | null {
  if (view?.memberListState !== 'agreed') return null;
  if (view.foreignPods?.length) {
    const memberPods = view.members.flatMap((member) => member.pods);
    return { cause: describeForeignPods(view.foreignPods, memberPods), advice: CHECK_ADVICE };
  }
  const others = pods.flatMap(({ name, dataRecord }) => {
    const answer = answers?.get(name);
    const clusterId = answer?.kind === 'status' ? answer.clusterId : dataRecord?.clusterId;
    return clusterId === undefined || clusterId === view.clusterId ? [] : [{ name, clusterId }];
  });
  if (others.length === 0) return null;
  const names = formatNames(others.map(({ name }) => name).toSorted(compareNames));
  const ids = formatNames([...new Set(others.map(({ clusterId }) => clusterId))]);
  return {
    cause: `the volumes of ${names} belong to another etcd cluster (cluster id ${ids}) than the one with a quorum (cluster id ${view.clusterId})`,
    advice: CHECK_ADVICE,
  };
}

/** Metrics have no cluster id, so the cluster with the quorum is named by its pods. */
function describeForeignPods(foreignPods: readonly string[], memberPods: readonly string[]): string {
  const [foreign, members] = [foreignPods, memberPods].map((pods) => formatNames(pods.toSorted(compareNames)));
  return `${foreign} may belong to another etcd cluster than the one with a quorum (${members})`;
}

function formsQuorum({ pods, answer: { memberList } }: ClusterGroup): boolean {
  return 2 * pods.length > (memberList ?? []).filter(({ learner }) => !learner).length;
}

/** Groups the pods by member list as well as by cluster id, because `--force-new-cluster` keeps the id. */
function groupByCluster(answers: ReadonlyMap<string, Answer>): readonly ClusterGroup[] {
  const groups = new Map<string, ClusterGroup>();
  for (const [pod, answer] of [...answers].toSorted(([a], [b]) => compareNames(a, b))) {
    if (answer.kind !== 'status' || answer.memberList === null) continue;
    const key = [answer.clusterId, ...answer.memberList.map(({ id }) => id).toSorted()].join();
    groups.set(key, { pods: [...(groups.get(key)?.pods ?? []), pod], answer });
  }
  return [...groups.values()];
}
