import { compareNames } from '../../text/compare-names.ts';
import type { Answer, StatusAnswer } from '../situation.ts';
import { formatNames } from './format.ts';
import { formatRepairLink } from './repair-page.ts';

/** The pods whose members report the same cluster id and member list, and one of their answers. */
interface ClusterGroup {
  readonly pods: readonly string[];
  readonly answer: StatusAnswer;
}

/** Says which of an EtcdGuard's pods belongs to which etcd cluster, and what to do about there being several. */
export function describeSeveralClusters(answers: ReadonlyMap<string, Answer> | null): {
  readonly cause: string;
  readonly advice: string;
} {
  const groups = groupByCluster(answers ?? new Map());
  const parts = groups.map(({ pods, answer }) => `${formatNames(pods)} for cluster id ${answer.clusterId}`);
  const clusterCount = groups.filter(formsQuorum).length;
  const count = clusterCount > 2 ? clusterCount : 'two';
  const cause = `its pods answer for ${count} clusters, each with a quorum (${parts.join('; ')})`;
  const link = formatRepairLink('a-member-has-founded-its-own-cluster');
  const founders = groups.flatMap((group) =>
    groups.some((other) => hasFoundedOwnCluster(group, other)) ? group.pods : [],
  );
  // `founders` misses a member that was removed from its cluster and then lost its data. The other members no longer
  // list that member, so it looks like a separate etcd.
  const advice =
    founders.length > 0
      ? `check that the others have the data, then replace ${formatNames(founders)}, which has founded its own cluster: see ${link}`
      : `if they are ${count} etcds, make the EtcdGuard's selector match the pods of one. If a member has founded its own cluster, see ${link}`;
  return { cause, advice };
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

/**
 * True if `other` lists the pods of `group` as members, but those pods report a different cluster id. A group with the
 * same cluster id does not count: it was started with `--force-new-cluster`, and may have the best data.
 */
function hasFoundedOwnCluster(group: ClusterGroup, other: ClusterGroup): boolean {
  const hasOwnId = group.answer.clusterId !== other.answer.clusterId;
  return hasOwnId && listsAll(other, group) && !listsAll(group, other);
}

/** True if the first group's member list has a member for each pod of the second, by name or host. */
function listsAll({ answer: { memberList } }: ClusterGroup, { pods }: ClusterGroup): boolean {
  return pods.every((pod) =>
    (memberList ?? []).some(({ name, hosts }) => name === pod || hosts.some((host) => host.split('.')[0] === pod)),
  );
}
