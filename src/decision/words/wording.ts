import type { Case } from '../case.ts';
import type { ListView } from '../cluster-view.ts';
import type { Guard, PodFacts } from '../situation.ts';

/** How many pods a message names before it says "and N more". */
const NAMES_SHOWN = 5;

/** The pod that would go. */
export function pod({ situation: { target } }: Case): string {
  return target.name;
}

/** `etcd cluster default/etcd` */
export function cluster(c: Case): string {
  return `etcd cluster ${guardName(c)}`;
}

/** `default/etcd`; cluster and guard have one name. */
export function guardName({ guard, situation: { target } }: Case): string {
  return `${guard?.namespace ?? target.namespace}/${guard?.name ?? '?'}`;
}

/** For an etcd that is to stop. */
export function suspendCommand({ namespace, name }: Pick<Guard, 'namespace' | 'name'>): string {
  return `kubectl patch etcdguard ${name} -n ${namespace} --type=merge -p '{"spec":{"suspend":true}}'`;
}

/** The first of them, separated by commas, and how many more there are. */
export function names(all: readonly string[], most = NAMES_SHOWN): string {
  const shown = all.slice(0, most).join(', ');
  return all.length > most ? `${shown} and ${all.length - most} more` : shown;
}

/** Why the members are not known, in half a sentence with who was silent; null: a list is agreed on. */
export function whyNoList(list: ListView, silent = ''): string | null {
  if (list === 'several') return 'its pods answer for two clusters, each with a quorum';
  return list === 'none' ? `no quorum of voters agrees on a member list${silent}` : null;
}

/** `(member 950d1acfbb4914e5, term 2; 3/3 voters healthy, quorum 2)`; empty without an agreed member list. */
export function facts({ memberId, readings, view }: Case): string {
  if (view === null || view.list !== 'agreed') return '';
  const perhaps = readings.length > 1 ? 'perhaps ' : '';
  const id = memberId === null ? '' : `${perhaps}member ${memberId}, `;
  return `(${id}term ${view.term ?? '?'}; ${view.healthyVoters}/${view.voters} voters healthy, quorum ${view.quorum})`;
}

export function left({ remainingHealthyVoters }: Case): string {
  return `${healthyVoters(remainingHealthyVoters.length)} would be left`;
}

export function healthyVoters(count: number): string {
  return `${count} healthy ${count === 1 ? 'voter' : 'voters'}`;
}

/** The quorum of the voters that it has, or of more that are expected. */
export function quorumNeeded({ view }: Case): string {
  return view === null || view.expectedVoters === view.voters
    ? 'its quorum'
    : `the quorum of ${view.expectedVoters} expected voters`;
}

/** The pod's own silence first: another pod may answer as its member. */
export function whyNotHealthy({ answer, member }: Case): string {
  if (answer !== null && answer.kind !== 'status') return answer.cause;
  return member?.why ?? 'no answer';
}

/** Who does not answer, and why, in brackets; empty if all do. */
export function silentOnes(c: Case): string {
  const silent = c.situation.pods.flatMap(({ name }) => {
    const answer = c.situation.answers?.get(name);
    if (answer?.kind === 'status') return [];
    const address = addressOf(c, name);
    return [`${name}${address === null ? '' : ` at ${address}`}: ${answer?.cause ?? 'not asked'}`];
  });
  return silent.length === 0 ? '' : ` (${names(silent)})`;
}

/** The address at which a pod's member is asked; null if it has none. */
export function addressOf({ situation }: Case, name: string): string | null {
  return situation.pods.find((one) => one.name === name)?.address ?? null;
}

/** `a and b have the same address x:2379`, of the first address that several pods have; else null. */
export function sharedAddress(pods: readonly PodFacts[]): string | null {
  for (const { name, address } of pods) {
    const others = address === null ? [] : pods.filter((one) => one.address === address);
    const [, second, third] = others;
    if (second === undefined) continue;
    if (third !== undefined) return `${others.length} pods have the same address ${address}`;
    return `${name} and ${second.name} have the same address ${address}`;
  }
  return null;
}
