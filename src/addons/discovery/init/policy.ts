import type { Json } from '../../../text/json.ts';
import type { FoundCluster } from '../clusters.ts';
import { initialMembers } from '../peers.ts';

/** With fewer members none can be spared: each drain of their nodes would be refused, for good. */
export const ENOUGH_MEMBERS = 3;

/** What is known of an etcd besides its pods. */
export interface Neighbours {
  /** How many members it has by what they say, and is to have by its StatefulSets; 0: not known. */
  readonly voters: number;
  readonly replicas: number;
  /** null: Kubernetes itself replaces its pods. */
  readonly operator: Operator | null;
}

/** What replaces the pods itself: `EtcdCluster kv`, by these service accounts as far as they are known. */
export interface Operator {
  readonly owner: string;
  readonly accounts: readonly string[];
}

/** How many members it has, or is to have, as far as is known: some may be away. */
export function sizeOf(
  { members }: Pick<FoundCluster, 'members'>,
  { voters, replicas }: Pick<Neighbours, 'voters' | 'replicas'>,
): number {
  return Math.max(members.length, voters, replicas, ...members.map(initialMembers));
}

/** `spec.policy`, as far as it is not the default, and what people should know of it. It blocks nothing by mistake. */
export function policyFor(
  { members }: Pick<FoundCluster, 'members'>,
  surroundings: Neighbours,
): { readonly spec: Json; readonly notes: readonly string[] } {
  const { operator } = surroundings;
  const size = sizeOf({ members }, surroundings);
  const isSmall = size < ENOUGH_MEMBERS;
  // A rolling update starts a second etcd beside it, and of two nobody can judge which one matters.
  const isDoubled = size === 1 && members.some(({ owner }) => owner?.startsWith('ReplicaSet/'));
  const accounts = operator?.accounts ?? [];
  return {
    spec: {
      ...(accounts.length > 0 && { handOff: ['Evictions', 'Controllers', ...accounts] }),
      ...(isSmall && { quorum: 'Warn' }),
      unknown: isDoubled ? 'Allow' : 'AllowUntilSeen',
    },
    notes: [
      ...(isSmall ? [smallWords(size)] : []),
      ...(operator === null ? [] : [operatorWords(operator)]),
    ],
  };
}

function smallWords(size: number): string {
  const [has, without] = size === 1 ? ['one member', 'it'] : ['two members', 'either'];
  return `has ${has}, and stops without ${without}: deletions and drains are warned of, not refused (quorum: Warn), or its nodes could never be drained. Run init again once it has three`;
}

function operatorWords({ owner, accounts }: Operator): string {
  if (accounts.length > 0) {
    return `${owner} replaces its pods itself: leadership is moved first for ${accounts.join(' and ')} (policy.handOff)`;
  }
  return `${owner} replaces its pods itself: add the account of its operator, system:serviceaccount:NAMESPACE:NAME, to Evictions and Controllers in policy.handOff, or it can't replace the leader`;
}
