import { MIN_FAULT_TOLERANT_SIZE } from '../../decision/cluster-view.ts';
import { statefulSetsIn } from '../../kubernetes/api/resources.ts';
import type { StatefulSet } from '../../objects/kinds.ts';
import type { DiscoveredCluster } from '../clusters.ts';
import { AUTOMATED_CALLERS, isOwnedByOperator } from '../operators.ts';
import { countInitialMembers } from '../peers.ts';
import type { OptionalReader } from '../optional-reader.ts';
import { proposeShutdown } from './shutdown.ts';

/**
 * Proposes the non-default fields of `spec.policy`, chosen so that no deletion is blocked by mistake, with notes for
 * the user. `voters` is the count that etcd reported, or 0 if it reported none. The returned `size` is the intended
 * member count, including absent members.
 */
export async function proposePolicy(cluster: DiscoveredCluster, voters: number, reader: OptionalReader) {
  const { namespace, members } = cluster;
  const statefulSetNames = members.flatMap(({ owner }) => /^StatefulSet\/(.*)/.exec(owner ?? '')?.[1] ?? []);
  const statefulSets = (
    await Promise.all([...new Set(statefulSetNames)].map((name) => reader.get(statefulSetsIn(namespace), name)))
  ).filter((statefulSet) => statefulSet !== null);
  const size = getIntendedSize(members, voters, statefulSets);
  const isSmall = size < MIN_FAULT_TOLERANT_SIZE;
  // A rolling update of a single-member Deployment briefly runs a second, separate etcd, and etcd-guard can't know
  // which of the two matters.
  const maySurge = size === 1 && members.some(({ owner }) => owner?.startsWith('ReplicaSet/'));
  const shutdown = proposeShutdown(cluster, statefulSets);
  return {
    size,
    spec: {
      handOff: AUTOMATED_CALLERS,
      ...(isSmall && { quorum: 'Warn' }),
      unknown: maySurge ? 'Allow' : 'AllowUntilSeen',
      ...(shutdown?.isAllowed === true && { shutdown: 'Allow' }),
    },
    notes: [...(isSmall ? [describeSmallCluster(size)] : []), ...(shutdown === null ? [] : [shutdown.note])],
  };
}

function getIntendedSize(
  members: DiscoveredCluster['members'],
  voters: number,
  statefulSets: readonly StatefulSet[],
): number {
  // An operator keeps the member list up to date, while `--initial-cluster` dates from when the member joined.
  if (voters > 0 && isOwnedByOperator(members[0].object)) return Math.max(members.length, voters);
  const replicas = statefulSets.reduce((sum, { spec }) => sum + (spec?.replicas ?? 0), 0);
  return Math.max(members.length, voters, replicas, ...members.map(countInitialMembers));
}

function describeSmallCluster(size: number): string {
  const [memberCount, pronoun] = size === 1 ? ['one member', 'it'] : ['two members', 'either'];
  return `has ${memberCount}, and stops without ${pronoun}: deletions and drains are allowed with a warning (quorum: Warn), unless they would lose its data; otherwise its nodes could never be drained. Run init again once it has three`;
}
