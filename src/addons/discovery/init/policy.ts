import { statefulSetsIn } from '../../../cluster/api/resources.ts';
import type { FoundCluster } from '../clusters.ts';
import { operatedBy, type Operated } from '../operators.ts';
import { ENOUGH_MEMBERS, initialMembers } from '../peers.ts';
import type { Reads } from '../reads.ts';
import { operatorAccounts } from './accounts.ts';

/**
 * Proposes the non-default fields of `spec.policy`, chosen so that nothing is blocked by mistake,
 * with notes for the user. `voters` is the count that etcd reported. The returned `size` is the
 * intended member count, including absent members.
 */
export async function policyFor(
  { namespace, members }: FoundCluster,
  voters: number,
  reads: Reads,
) {
  const names = members.flatMap(({ owner }) => /^StatefulSet\/(.*)/.exec(owner ?? '')?.[1] ?? []);
  const sets = await Promise.all(
    [...new Set(names)].map((name) => reads.get(statefulSetsIn(namespace), name)),
  );
  const replicas = sets.reduce((sum, set) => sum + (set?.spec?.replicas ?? 0), 0);
  const size = Math.max(members.length, voters, replicas, ...members.map(initialMembers));
  const isSmall = size < ENOUGH_MEMBERS;
  // A rolling update briefly runs a second, separate etcd, and the guard can't know which one
  // matters.
  const isDoubled = size === 1 && members.some(({ owner }) => owner?.startsWith('ReplicaSet/'));
  const operator = operatedBy(members[0].object, sets[0] ?? null);
  const accounts =
    operator === null ? [] : await operatorAccounts(reads, namespace, operator.group);
  return {
    size,
    spec: {
      ...(accounts.length > 0 && { handOff: ['Evictions', 'Controllers', ...accounts] }),
      ...(isSmall && { quorum: 'Warn' }),
      unknown: isDoubled ? 'Allow' : 'AllowUntilSeen',
    },
    notes: [
      ...(isSmall ? [smallWords(size)] : []),
      ...(operator === null ? [] : [operatorWords(operator, accounts)]),
    ],
  };
}

function smallWords(size: number): string {
  const [has, without] = size === 1 ? ['one member', 'it'] : ['two members', 'either'];
  return `has ${has}, and stops without ${without}: deletions and drains are warned of, not refused (quorum: Warn), or its nodes could never be drained. Run init again once it has three`;
}

function operatorWords({ owner }: Operated, accounts: readonly string[]): string {
  if (accounts.length > 0) {
    return `${owner} replaces its pods itself: leadership is moved first for ${accounts.join(' and ')} (policy.handOff)`;
  }
  return `${owner} replaces its pods itself: add the account of its operator, system:serviceaccount:NAMESPACE:NAME, to Evictions and Controllers in policy.handOff, or it can't replace the leader`;
}
