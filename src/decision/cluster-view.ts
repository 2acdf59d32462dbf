import { identify, type Identities } from './identity.ts';
import type { MemberId } from './member-id.ts';
import type {
  Answer,
  Guard,
  ListedMember,
  PodFacts,
  Reservation,
  Situation,
  StatusAnswer,
} from './situation.ts';

/** Healthy counts towards the quorum; the others never do. */
export type Health = 'Healthy' | 'Unhealthy' | 'Unknown';

/** One listed member as the guard sees it. */
export interface MemberView {
  readonly id: MemberId;
  readonly name: string;
  readonly learner: boolean;
  readonly peerUrls: readonly string[];
  /** Pods that answer as it, then those that match it; usually one. */
  readonly pods: readonly string[];
  readonly health: Health;
  /** Why it is not healthy, in a few words; empty if it is. */
  readonly why: string;
  /** Entries behind the highest raft index that any voter gave; null while it does not answer. */
  readonly lag: bigint | null;
  /** It would be healthy if it did not lag. */
  readonly onlyLags: boolean;
  /** Why its pod is about to go, in a few words; null: it is not. */
  readonly leavingBecause: string | null;
  /** Where its data is, if that is lost with its pod, whatever ends that; null: it is not, as far as is known. */
  readonly losing: string | null;
  readonly namesItselfLeader: boolean;
}

/** Its pod's name where one is known, else its own; one that has never started has only an id. */
export function memberName({ pods, name, id }: Pick<MemberView, 'pods' | 'name' | 'id'>): string {
  return pods[0] ?? (name || id);
}

/** Who leads, as far as that is known. */
export type LeaderView =
  | { readonly kind: 'confirmed'; readonly id: MemberId }
  | { readonly kind: 'leaderless' }
  | { readonly kind: 'unclear' };

/** Whether this member is the one that a quorum of voters names leader. */
export function leads(
  view: Pick<ClusterView, 'leader'> | null | undefined,
  id: MemberId | null,
): boolean {
  return view?.leader.kind === 'confirmed' && view.leader.id === id;
}

/** The member list that a quorum of its own voters gives, or why there is none. */
export type ListView = 'agreed' | 'none' | 'several';

/** An etcd cluster as its members' answers show it. */
export interface ClusterView {
  readonly list: ListView;
  readonly clusterId: string | null;
  readonly leader: LeaderView;
  /** Highest term in any answer of a voter, for display; null while none answers. */
  readonly term: bigint | null;
  readonly members: readonly MemberView[];
  readonly voters: number;
  readonly quorum: number;
  /** More than `voters` if the cluster has lost some, as by `member remove`. */
  readonly expectedVoters: number;
  readonly healthyVoters: number;
  /** Members with a NOSPACE alarm: writes are refused, the quorum stands. */
  readonly noSpace: readonly MemberId[];
  /** Set if a CORRUPT alarm names no member: any member's data may be the damaged copy. */
  readonly corruptUnnamed?: true;
  /** Which members a pod may be; empty without an agreed list. */
  readingsOf(pod: string): readonly (MemberId | null)[];
}

/**
 * How many voters must agree: more than half of all voters in the member list, the one that is
 * about to go included, because a deleted pod stays a voter.
 */
export function quorumOf(voters: number): number {
  return Math.floor(voters / 2) + 1;
}

/** A quorum of voters gives one member list, and names one of them leader. */
export function showsQuorum({ list, leader }: ClusterView): boolean {
  return list === 'agreed' && leader.kind === 'confirmed';
}

/**
 * Whether pods that were not read could add nothing: the target answers as a listed member, and so do all others. A
 * silent pod is not enough, as it may be taken for the member of one that was not read.
 */
export function allMembersAnswer({ members }: ClusterView, target: Answer | undefined): boolean {
  const isListed = target?.kind === 'status' && members.some(({ id }) => id === target.id);
  return isListed && members.every(({ lag }) => lag !== null);
}

/** Healthy voters beyond the quorum of those expected; none while no leader is confirmed. */
export function disruptionsAllowed(view: ClusterView): number {
  if (view.leader.kind !== 'confirmed') return 0;
  return Math.max(0, view.healthyVoters - quorumOf(view.expectedVoters));
}

/**
 * How many healthy voters have to stay when this member goes: a quorum of those expected. For one that is not
 * healthy etcd's own quorum is enough, or a cluster that has lost voters could not be repaired.
 */
export function votersToKeep(view: ClusterView, leaving: MemberView | null): number {
  return leaving?.health === 'Healthy' ? quorumOf(view.expectedVoters) : view.quorum;
}

/** A cluster as it was read: its guard, pods and ledger. */
export interface ReadCluster {
  readonly guard: Guard;
  readonly pods: readonly PodFacts[];
  readonly reservations: readonly Reservation[];
}

/** What a pod's member answered. */
interface PodStatus extends StatusAnswer {
  readonly pod: string;
}

interface AgreedList {
  readonly clusterId: string;
  readonly key: string;
  readonly members: readonly ListedMember[];
}

/** Makes the view; pure. `proof` is null until members are asked for it. */
export function viewOf(
  cluster: ReadCluster,
  answers: ReadonlyMap<string, Answer>,
  proof: Situation['proof'] = null,
): ClusterView {
  const statuses = cluster.pods.flatMap(({ name }) => {
    const answer = answers.get(name);
    return answer?.kind === 'status' ? [{ ...answer, pod: name }] : [];
  });
  const [only, another] = agreedLists(statuses);
  if (only === undefined) return viewWithoutList('none', statuses);
  if (another !== undefined) return viewWithoutList('several', statuses);
  return viewOfList(only, statuses, { ...cluster, answers, proof });
}

/** Ids and learner flags, in one comparable string. */
function listKey(list: readonly ListedMember[]): string {
  return list
    .map((member) => `${member.id}${member.learner ? '+' : ''}`)
    .sort()
    .join(',');
}

/** Every list that at least a quorum of its own voters give with the same cluster id. */
function agreedLists(statuses: readonly PodStatus[]): readonly AgreedList[] {
  const given = statuses.flatMap(({ id, clusterId, list }) =>
    list === null ? [] : [{ giver: id, clusterId, key: listKey(list), members: list }],
  );
  const alike = Map.groupBy(given, ({ clusterId, key }) => `${clusterId} ${key}`);
  return [...alike.values()].flatMap((lists) => {
    const givers = new Set(lists.map(({ giver }) => giver));
    return lists.slice(0, 1).filter(({ members }) => {
      const voters = members.filter(({ learner }) => !learner);
      return voters.filter(({ id }) => givers.has(id)).length >= quorumOf(voters.length);
    });
  });
}

/**
 * Without a list nothing can be allowed, but "no leader" is still worth telling apart: after a lost
 * quorum it is only ever heard from a minority of survivors, so it must not depend on a quorum.
 */
function viewWithoutList(list: 'none' | 'several', statuses: readonly PodStatus[]): ClusterView {
  const voters = statuses.filter(
    (status) => !status.list?.some(({ id, learner }) => id === status.id && learner),
  );
  const leaderless = list === 'none' && namesNobody(voters);
  return {
    list,
    clusterId: null,
    leader: { kind: leaderless ? 'leaderless' : 'unclear' },
    term: highest(voters.map(({ term }) => term)),
    members: [],
    voters: 0,
    expectedVoters: 0,
    quorum: 0,
    healthyVoters: 0,
    noSpace: [],
    readingsOf: () => [],
  };
}

function namesNobody(voters: readonly PodStatus[]): boolean {
  return voters.length > 0 && voters.every(({ leader }) => leader === null);
}

function viewOfList(
  list: AgreedList,
  statuses: readonly PodStatus[],
  observed: ReadCluster & Pick<HealthContext, 'answers' | 'proof'>,
): ClusterView {
  const voterIds = new Set(list.members.filter((m) => !m.learner).map((m) => m.id));
  const here = statuses.filter(({ clusterId }) => clusterId === list.clusterId);
  const fromVoters = here.filter(({ id }) => voterIds.has(id));
  const leader = leaderOf(fromVoters, voterIds);
  const identities = identify(list.members, observed.pods, observed.answers, list.clusterId);
  const context: HealthContext = {
    ...observed,
    listKey: list.key,
    leader: leader.kind === 'confirmed' ? leader.id : null,
    identities,
    statuses: here,
    corrupt: new Set(here.flatMap(({ corrupt }) => corrupt)),
    highestIndex: highest(fromVoters.map(({ raftIndex }) => raftIndex)) ?? 0n,
  };
  const members = list.members.map((member) => memberView(member, context));
  return {
    list: 'agreed',
    clusterId: list.clusterId,
    leader,
    term: highest(fromVoters.map(({ term }) => term)),
    members,
    voters: voterIds.size,
    expectedVoters: Math.max(voterIds.size, observed.guard.voters ?? 0),
    quorum: quorumOf(voterIds.size),
    healthyVoters: members.filter((m) => !m.learner && m.health === 'Healthy').length,
    noSpace: [...new Set(fromVoters.flatMap(({ noSpace }) => noSpace))],
    ...(here.some(({ corruptUnnamed }) => corruptUnnamed) && { corruptUnnamed: true }),
    readingsOf: (pod) => identities.readingsOf(pod),
  };
}

/** Finds the leader that a quorum of voters confirms, whether or not the one that they name answers. */
function leaderOf(fromVoters: readonly PodStatus[], voterIds: ReadonlySet<MemberId>): LeaderView {
  if (namesNobody(fromVoters)) return { kind: 'leaderless' };
  const named = [...voterIds].map((voter) =>
    leaderNamedBy(fromVoters.filter(({ id }) => id === voter)),
  );
  for (const id of voterIds) {
    const votes = named.filter((leader) => leader === id).length;
    if (votes >= quorumOf(voterIds.size)) return { kind: 'confirmed', id };
  }
  return { kind: 'unclear' };
}

/** Gives the leader that one member names; null as well if it answers through two pods and names two leaders. */
function leaderNamedBy(own: readonly PodStatus[]): MemberId | null {
  const named = own[0]?.leader ?? null;
  return own.every(({ leader }) => leader === named) ? named : null;
}

function highest(values: readonly bigint[]): bigint | null {
  return values.reduce<bigint | null>((a, b) => (a === null || b > a ? b : a), null);
}

interface HealthContext extends ReadCluster {
  readonly answers: ReadonlyMap<string, Answer>;
  readonly proof: Situation['proof'];
  readonly listKey: string;
  /** null: none is confirmed. */
  readonly leader: MemberId | null;
  readonly identities: Identities;
  readonly statuses: readonly PodStatus[];
  readonly corrupt: ReadonlySet<MemberId>;
  readonly highestIndex: bigint;
}

function memberView(member: ListedMember, context: HealthContext): MemberView {
  const { id, name, learner, peerUrls = [] } = member;
  const own = context.statuses.filter((status) => status.id === id);
  const pods = [...new Set([...own.map(({ pod }) => pod), ...context.identities.podsOf(id)])];
  const { faults, leavingBecause } = faultsOf(member, own, pods, context);
  const lag = lagOf(own, context);
  const lagging = lag !== null && isBehind(lag, own, context);
  const [fault = lagging ? `is ${lag} entries behind` : ''] = faults;
  const onlyLags = faults.length === 0 && lagging;
  const namesItselfLeader = own.some(({ leader }) => leader === id);
  const read = context.pods.filter((pod) => pods.includes(pod.name));
  const losing = read.find((pod) => pod.losing !== undefined)?.losing ?? null;
  const self = { id, name, learner, peerUrls, pods };
  const known = { ...self, lag, onlyLags, leavingBecause, losing, namesItselfLeader };
  if (own.length === 0) return { ...known, ...silenceOf(known, context) };
  return { ...known, health: fault === '' ? 'Healthy' : 'Unhealthy', why: fault };
}

/** The health of a member that gives no Status. */
function silenceOf(
  { id, pods }: Pick<MemberView, 'id' | 'pods'>,
  { answers, identities, pods: all }: HealthContext,
): Pick<MemberView, 'health' | 'why'> {
  const silences = pods.flatMap((pod) => {
    const answer = answers.get(pod);
    return answer === undefined || answer.kind === 'status' ? [] : [answer];
  });
  const health = silences.some(({ kind }) => kind === 'refused') ? 'Unhealthy' : 'Unknown';
  const perhaps = all.some(({ name }) => identities.readingsOf(name).includes(id));
  const podless = perhaps ? 'no pod is known to run it' : 'it has no pod';
  const silence = pods.length === 0 ? podless : 'no answer';
  return { health, why: silences[0]?.cause ?? silence };
}

/** All that keeps an answering member from being healthy, but for lag; `leavingBecause`: why its pod is about to go. */
function faultsOf(
  { id, learner }: ListedMember,
  own: readonly PodStatus[],
  pods: readonly string[],
  { leader, listKey: agreed, corrupt, pods: all, reservations }: HealthContext,
): { readonly faults: readonly string[]; readonly leavingBecause: string | null } {
  const read = all.filter(({ name }) => pods.includes(name));
  const entry = reservations.find((one) => !one.own && pods.includes(one.pod));
  const terminating = read.some((pod) => pod.terminating) && 'its pod is terminating';
  const reserved = entry !== undefined && deletionAllowed(entry);
  const faults = [
    // Etcd lets no learner give a member list.
    own.some(({ list }) => (list === null ? !learner : listKey(list) !== agreed)) &&
      'gives another member list',
    own.some((status) => status.leader === null || status.leader !== leader) &&
      'does not name the confirmed leader',
    corrupt.has(id) && 'has a CORRUPT alarm',
    terminating,
    read.some((pod) => pod.pending === true) && 'its stand-in does not run',
    reserved,
  ].filter((fault) => fault !== false);
  return { faults, leavingBecause: terminating || reserved || null };
}

/** Why a member with an active reservation does not count, in a few words. */
function deletionAllowed({ ageMs, endsInMs }: Reservation): string {
  const allowed = `its deletion was allowed ${Math.round(ageMs / 1000)} s ago`;
  if (endsInMs === undefined) return allowed;
  return `${allowed}; if it stays, it counts as healthy again in ${Math.ceil(endsInMs / 1000)} s`;
}

function lagOf(own: readonly PodStatus[], { highestIndex }: HealthContext): bigint | null {
  const [applied] = own.map(({ appliedIndex }) => appliedIndex).sort((a, b) => (a < b ? -1 : 1));
  if (applied === undefined) return null;
  return highestIndex > applied ? highestIndex - applied : 0n;
}

/** A follower that has just served its own linearizable read is not behind, whatever the indexes say. */
function isBehind(
  lag: bigint,
  own: readonly PodStatus[],
  { guard, proof }: HealthContext,
): boolean {
  if (lag < BigInt(guard.policy.maxRaftLag)) return false;
  return !own.every(({ pod }) => proof?.get(pod)?.served === true);
}
