import { statefulSetsIn } from '../../../kubernetes/api/resources.ts';
import type { DiscoveredCluster } from '../clusters.ts';
import { findOperatorOwner, type OperatorOwner } from '../operators.ts';
import { MIN_FAULT_TOLERANT_SIZE, countInitialMembers } from '../peers.ts';
import type { OptionalReader } from '../optional-reader.ts';
import { readOperatorAccounts } from './accounts.ts';

/**
 * Proposes the non-default fields of `spec.policy`, chosen so that nothing is blocked by mistake,
 * with notes for the user. `voters` is the count that etcd reported. The returned `size` is the
 * intended member count, including absent members.
 */
export async function proposePolicy(
  { namespace, members }: DiscoveredCluster,
  voters: number,
  reader: OptionalReader,
) {
  const names = members.flatMap(({ owner }) => /^StatefulSet\/(.*)/.exec(owner ?? '')?.[1] ?? []);
  const statefulSets = await Promise.all(
    [...new Set(names)].map((name) => reader.get(statefulSetsIn(namespace), name)),
  );
  const replicas = statefulSets.reduce(
    (sum, statefulSet) => sum + (statefulSet?.spec?.replicas ?? 0),
    0,
  );
  const size = Math.max(members.length, voters, replicas, ...members.map(countInitialMembers));
  const isSmall = size < MIN_FAULT_TOLERANT_SIZE;
  // A rolling update briefly runs a second, separate etcd, and the guard can't know which one
  // matters.
  const maySurge = size === 1 && members.some(({ owner }) => owner?.startsWith('ReplicaSet/'));
  const operator = findOperatorOwner(members[0].object, statefulSets[0] ?? null);
  const accounts =
    operator === null ? [] : await readOperatorAccounts(reader, namespace, operator.group);
  return {
    size,
    spec: {
      ...(accounts.length > 0 && { handOff: ['Evictions', 'Controllers', ...accounts] }),
      ...(isSmall && { quorum: 'Warn' }),
      unknown: maySurge ? 'Allow' : 'AllowUntilSeen',
    },
    notes: [
      ...(isSmall ? [describeSmallCluster(size)] : []),
      ...(operator === null ? [] : [describeOperator(operator, accounts)]),
    ],
  };
}

function describeSmallCluster(size: number): string {
  const [memberCount, pronoun] = size === 1 ? ['one member', 'it'] : ['two members', 'either'];
  return `has ${memberCount}, and stops without ${pronoun}: deletions and drains are warned of, not refused (quorum: Warn), or its nodes could never be drained. Run init again once it has three`;
}

function describeOperator({ owner }: OperatorOwner, accounts: readonly string[]): string {
  if (accounts.length > 0) {
    return `${owner} replaces its pods itself: leadership is moved first for ${accounts.join(' and ')} (policy.handOff)`;
  }
  return `${owner} replaces its pods itself: add the account of its operator, system:serviceaccount:NAMESPACE:NAME, to Evictions and Controllers in policy.handOff, or it can't replace the leader`;
}
