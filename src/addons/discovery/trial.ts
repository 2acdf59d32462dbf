import { randomUUID } from 'node:crypto';
import type { MemberEndpoint } from '../../etcd/port.ts';
import type { ClusterView } from '../../decision/cluster-view.ts';
import type { Answer, StatusAnswer } from '../../decision/situation.ts';
import type { ClusterReader } from '../../cluster/guards/cluster-reader.ts';
import { askMembers, unheardWords } from '../../status/observation.ts';
import type { FoundCluster } from './clusters.ts';
import type { Members } from './part.ts';

/** What asking the members brings, in the way of an EtcdGuard that is not there yet. */
export type Trial =
  | { readonly kind: 'reached'; readonly voters: number; readonly words: string }
  /** `apart`: the pods are no members of one etcd. `refused`: they answer, but never to a guard with these settings. */
  | { readonly kind: 'apart' | 'refused' | 'unheard'; readonly words: string };

export const UNTRIED: Trial = { kind: 'unheard', words: '' };

/** Asks the members of an etcd as an EtcdGuard with these `spec.members` would. */
export type Try = (etcd: FoundCluster, members: Members) => Promise<Trial>;

const READ_MS = 5_000;

/** Of a transport, a certificate or a user; whatever else a member refuses with may pass. */
const FOR_GOOD = /\b(TLS|gRPC|user)\b/;

/** Tries as an EtcdGuard with these labels; a member has as long as in a review of `askMs`. */
export function trialBy(reader: ClusterReader, askMs: number, labels = {}): Try {
  return async ({ name, namespace, selector }, members) => {
    // Connections are kept by uid: trials that run at once must not close each other's.
    const metadata = { name, namespace, labels, uid: randomUUID(), resourceVersion: '0' };
    const guard = { metadata, spec: { selector, members } };
    const { cluster } = await reader.resolve(guard, () => READ_MS);
    if (cluster.fault !== undefined) {
      return { kind: 'unheard', words: `it can't be tried from here: ${cluster.fault}` };
    }
    const { view, answers } = await askMembers(cluster, askMs).finally(() => cluster.etcd.close());
    return trialOf(view, answers, cluster.endpoints);
  };
}

export function trialOf(
  view: Pick<ClusterView, 'list' | 'voters' | 'healthyVoters'>,
  answers: ReadonlyMap<string, Answer>,
  endpoints: readonly MemberEndpoint[],
): Trial {
  if (view.list === 'several' || areApart(answers, endpoints)) {
    return { kind: 'apart', words: 'its pods answer as several etcds' };
  }
  if (view.list === 'agreed') {
    const words = `tried from here: ${view.healthyVoters}/${view.voters} healthy`;
    return { kind: 'reached', voters: view.voters, words };
  }
  for (const [pod, answer] of answers) {
    if (answer.kind !== 'refused' || !FOR_GOOD.test(answer.cause)) continue;
    return { kind: 'refused', words: `${pod} does not tell: ${answer.cause}` };
  }
  const words = `${unheardWords(answers)}; kubectl get etcdguards tells whether the guard reaches them`;
  return { kind: 'unheard', words };
}

/**
 * Whether each is the only member of its etcd. Their ids tell nothing: etcds that are told of no peers all have
 * the same.
 */
function areApart(answers: ReadonlyMap<string, Answer>, endpoints: readonly MemberEndpoint[]) {
  const byAddress = new Map<string | null, StatusAnswer>();
  for (const { pod, address } of endpoints) {
    const answer = answers.get(pod);
    if (answer?.kind === 'status') byAddress.set(address, answer);
  }
  return byAddress.size > 1 && [...byAddress.values()].every(({ list }) => list?.length === 1);
}
