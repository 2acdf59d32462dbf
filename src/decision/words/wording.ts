import type { Case } from '../case.ts';
import type { ListView, MemberView } from '../cluster-view.ts';
import type { Guard, PodFacts, Reservation } from '../situation.ts';

/** The number of names that a message lists before it says "and N more". */
export const NAMES_SHOWN = 5;

/** Returns the target's name. */
export function pod({ situation: { target } }: Case): string {
  return target.name;
}

/**
 * Returns the subject and verb that describe the request in a message. For the eviction of a
 * stand-in the subject is the node, because the caller is draining it.
 */
export function asked({ guard, situation: { request, target } }: Case) {
  if (request.operation === 'delete') return { what: target.name, done: 'deleted' };
  if (request.restart === true) return { what: target.name, done: 'restarted' };
  if (request.endsAtMs !== undefined) return { what: target.name, done: 'ended' };
  return guard?.membersRunOnNodes === true && target.node !== undefined
    ? { what: `Node ${target.node}`, done: 'drained yet', isRetried: true }
    : { what: target.name, done: 'evicted yet', isRetried: true };
}

export function thenRetry(c: Case): string {
  return asked(c).isRetried === true ? '; a drain retries by itself' : ', then retry';
}

export function ago({ ageMs }: Reservation): string {
  return `${Math.round(ageMs / 1000)} s ago`;
}

export function onceEnded({ endsInMs }: Reservation): string {
  return endsInMs === undefined ? 'later' : `in ${Math.ceil(endsInMs / 1000)} s`;
}

/** True if the member's name and peer URLs are safe to print in a shell command. */
export function fitsShell({ name, peerUrls }: Pick<MemberView, 'name' | 'peerUrls'>): boolean {
  return /^[\w.-]{1,253}$/.test(name) && peerUrls.length > 0;
}

export const SAVE_FIRST = [
  'before any override, save the data of a member that answers',
  'etcdctl snapshot save FILE',
] as const;

export const ONE_GUARD_ONLY = [
  'change their selectors so that only one matches, or delete the others',
] as const;

/** Returns, for example, `etcd cluster default/etcd`. */
export function cluster(c: Case): string {
  return `etcd cluster ${guardName(c)}`;
}

/** Returns, for example, `default/etcd`. Messages use this name for both the guard and its cluster. */
export function guardName({ guard, situation: { target } }: Case): string {
  return `${guard?.namespace ?? target.namespace}/${guard?.name ?? '?'}`;
}

/** Returns the command that suspends a guard, so that its cluster can be shut down. */
export function suspendCommand({ namespace, name }: Pick<Guard, 'namespace' | 'name'>): string {
  return `kubectl patch etcdguard ${name} -n ${namespace} --type=merge -p '{"spec":{"suspend":true}}'`;
}

/** Joins the first few names with commas and appends how many more there are. */
export function names(all: readonly string[], most = NAMES_SHOWN): string {
  const shown = all.slice(0, most).join(', ');
  return all.length > most ? `${shown} and ${all.length - most} more` : shown;
}

/** Returns a clause that explains why there is no agreed member list, or null if there is one. */
export function whyNoList(list: ListView, silent = ''): string | null {
  if (list === 'several') return 'its pods answer for two clusters, each with a quorum';
  return list === 'none' ? `no quorum of voters agrees on a member list${silent}` : null;
}

/**
 * Returns, for example, `member 950d1acfbb4914e5, term 2; 3/3 voters healthy, quorum 2`, or an
 * empty string without an agreed member list.
 */
export function numbers({ memberId, readings, view }: Case): string {
  if (view === null || view.list !== 'agreed') return '';
  const perhaps = readings.length > 1 ? 'perhaps ' : '';
  const id = memberId === null ? '' : `${perhaps}member ${memberId}, `;
  return `${id}term ${view.term ?? '?'}; ${view.healthyVoters}/${view.voters} voters healthy, quorum ${view.quorum}`;
}

export function left({ remainingHealthyVoters }: Case): string {
  return `${healthyVoters(remainingHealthyVoters.length)} would be left`;
}

export function healthyVoters(count: number): string {
  return `${count} healthy ${count === 1 ? 'voter' : 'voters'}`;
}

/** Returns ` for N expected voters` if more voters are expected than exist; otherwise an empty string. */
export function forExpected({ view }: Case): string {
  const isMore = view !== null && view.expectedVoters > view.voters;
  return isMore ? ` for ${view.expectedVoters} expected voters` : '';
}

/**
 * Explains why the target is not healthy. The pod's own failure to answer takes precedence, because
 * another pod may answer as its member.
 */
export function whyNotHealthy({ answer, member }: Case): string {
  if (answer !== null && answer.kind !== 'status') return answer.cause;
  return member?.why ?? 'no answer';
}

/** Lists the pods that did not answer, with the causes. Returns an empty string if all answered. */
export function silentOnes(c: Case): string {
  const silent = c.situation.pods.flatMap(({ name }) => {
    const answer = c.situation.answers?.get(name);
    if (answer?.kind === 'status') return [];
    const address = addressOf(c, name);
    return [`${name}${address === null ? '' : ` at ${address}`}: ${answer?.cause ?? 'not asked'}`];
  });
  return names(silent);
}

/** Returns the address of a pod's member, or null if the pod has none. */
export function addressOf({ situation }: Case, name: string): string | null {
  return situation.pods.find((one) => one.name === name)?.address ?? null;
}

/**
 * Describes the first address that several pods share (`a and b have the same address x:2379`), or
 * returns null.
 */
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
