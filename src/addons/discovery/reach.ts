import type { Json } from '../../text/json.ts';
import type { FoundCluster } from './clusters.ts';
import { connectionsTo } from './connection.ts';
import { guardObjects } from './guard-objects.ts';
import type { Material } from './material.ts';
import type { Member } from '../../cluster/members/member.ts';
import { missing, type Part } from './part.ts';
import { beginsAlone } from './peers.ts';
import type { Trial } from './trial.ts';

/** Asks the members of an etcd as its EtcdGuard says, before there is one. */
export type Try = (guard: Json) => Promise<Trial>;

/** How an etcd is reached. */
export interface Reached {
  /** Its `missing` is in `doubt`, too. */
  readonly connection: Part;
  readonly tried: Trial;
  /** Why an EtcdGuard would protect nothing; null: it would, as far as is known. */
  readonly doubt: string | null;
}

/** Goes by what the pods tell and, where their members answer from here, by what these say. */
export async function reach(
  cluster: FoundCluster,
  namespace: { readonly name: string; readonly material: Material },
  trial: Try,
): Promise<Reached> {
  const { connection, tried } = await connect(cluster, namespace, trial);
  return { connection, tried, doubt: connection.missing ?? doubtOf(cluster.members, tried) };
}

/** If its members refuse what their pods tell, they are asked in other ways. */
async function connect(
  cluster: FoundCluster,
  { name, material }: { readonly name: string; readonly material: Material },
  trial: Try,
): Promise<Pick<Reached, 'connection' | 'tried'>> {
  const ask = (connection: Part): Promise<Trial> =>
    trial(guardObjects(cluster, name, connection).at(-1) ?? {});
  const [connection = missing('it has no pods'), ...others] = cluster.members
    .slice(0, 1)
    .flatMap((member) => connectionsTo(member, material));
  if (connection.missing !== null) return { connection, tried: UNTRIED };
  const tried = await ask(connection);
  if (tried.kind !== 'refused') return { connection, tried };
  for (const other of others.filter((one) => one.missing === null)) {
    const again = await ask(other);
    if (again.kind === 'reached' || again.kind === 'apart')
      return { connection: other, tried: again };
  }
  return { connection, tried };
}

export const UNTRIED: Trial = { kind: 'unheard', words: '' };

const NOT_ONE =
  'none of them can stand in for another, so an EtcdGuard would refuse every deletion';

/** Why an EtcdGuard would refuse every deletion, and protect nothing; null: it would not, as far as is known. */
function doubtOf(members: readonly Member[], tried: Trial): string | null {
  if (tried.kind === 'reached' && tried.voters > 1) return null;
  if (tried.kind === 'apart') return `${tried.words}: ${NOT_ONE}`;
  if (members.length > 1 && members.every(beginsAlone)) {
    return `each of its pods runs an etcd of its own, without peers (--initial-cluster): ${NOT_ONE}`;
  }
  if (tried.kind === 'reached') return null;
  if (tried.kind === 'refused') {
    return `${tried.words}. Its pods don't show what it wants, so write its EtcdGuard by hand (docs/etcdguard.md)`;
  }
  const [hidden] = members.flatMap(({ settings }) => settings.hidden ?? []);
  return hidden === undefined
    ? null
    : `${hidden} has its settings, and can't be read from here: run init where its members answer, or write its EtcdGuard by hand (docs/etcdguard.md). ${tried.words}`;
}
