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

/** A member's health. Only `Healthy` members count towards the quorum. */
export type Health = 'Healthy' | 'Unhealthy' | 'Unknown';

/** The observed state of one member in the member list. */
export interface MemberView {
  readonly id: MemberId;
  readonly name: string;
  readonly learner: boolean;
  readonly peerUrls: readonly string[];
  /** The pods that answer as this member, followed by silent pods that match it. Usually one. */
  readonly pods: readonly string[];
  readonly health: Health;
  /** A short explanation if the member is not healthy; otherwise empty. */
  readonly why: string;
  /** Entries behind the highest raft index that any voter reported, or null if the member did not answer. */
  readonly lag: bigint | null;
  /** True if lag is the only reason why the member is not healthy. */
  readonly onlyLags: boolean;
  /** A short explanation if the member's pod is terminating or reserved; otherwise null. */
  readonly leavingBecause: string | null;
  /** Where the member's data is, if it is known to be lost when the pod is next deleted; otherwise null. */
  readonly losing: string | null;
  readonly namesItselfLeader: boolean;
}

/** Returns the member's pod name if known, else its member name, else (if it never started) its id. */
export function memberName({ pods, name, id }: Pick<MemberView, 'pods' | 'name' | 'id'>): string {
  return pods[0] ?? (name || id);
}

/** What is known about the cluster's leader. */
export type LeaderView =
  | { readonly kind: 'confirmed'; readonly id: MemberId }
  | { readonly kind: 'leaderless' }
  | { readonly kind: 'unclear' };

/** True if a quorum of voters names this member as leader. */
export function leads(
  view: Pick<ClusterView, 'leader'> | null | undefined,
  id: MemberId | null,
): boolean {
  return view?.leader.kind === 'confirmed' && view.leader.id === id;
}

/**
 * Whether exactly one member list (`agreed`), none, or several are reported by a quorum of their
 * own voters.
 */
export type ListView = 'agreed' | 'none' | 'several';

/** The state of an etcd cluster, derived from its members' answers. */
export interface ClusterView {
  readonly list: ListView;
  readonly clusterId: string | null;
  readonly leader: LeaderView;
  /** The highest term that any voter reported, or null if none answered. For display only. */
  readonly term: bigint | null;
  readonly members: readonly MemberView[];
  readonly voters: number;
  readonly quorum: number;
  /** Greater than `voters` if the cluster has lost voters, for example through `member remove`. */
  readonly expectedVoters: number;
  readonly healthyVoters: number;
  /** Members with a NOSPACE alarm. The alarm blocks writes but does not affect the quorum. */
  readonly noSpace: readonly MemberId[];
  /** Set if a CORRUPT alarm names no member: any member's data may be the damaged copy. */
  readonly corruptUnnamed?: true;
  /** Returns the members that the pod could be (null for a non-member). Empty without an agreed list. */
  readingsOf(pod: string): readonly (MemberId | null)[];
}

/**
 * Returns the quorum size: more than half of the voters in the member list. The target is included,
 * because a member remains a voter after its pod is deleted.
 */
export function quorumOf(voters: number): number {
  return Math.floor(voters / 2) + 1;
}

/** True if a quorum of voters agrees on the member list and on the leader. */
export function showsQuorum({ list, leader }: ClusterView): boolean {
  return list === 'agreed' && leader.kind === 'confirmed';
}

/**
 * True if the target answers as a listed member and all other members answer too, so pods that were
 * not read can't change the view. A silent pod is not enough, because it could be mistaken for the
 * member of an unread pod.
 */
export function allMembersAnswer({ members }: ClusterView, target: Answer | undefined): boolean {
  const isListed = target?.kind === 'status' && members.some(({ id }) => id === target.id);
  return isListed && members.every(({ lag }) => lag !== null);
}

/**
 * Returns the number of healthy voters above the quorum of expected voters, or 0 without a
 * confirmed leader.
 */
export function disruptionsAllowed(view: ClusterView): number {
  if (view.leader.kind !== 'confirmed') return 0;
  return Math.max(0, view.healthyVoters - quorumOf(view.expectedVoters));
}

/**
 * Returns how many healthy voters must remain when this member's pod is deleted. For a healthy
 * member, that is a quorum of the expected voters. Otherwise etcd's actual quorum is enough, so
 * that a cluster that has lost voters can still be repaired.
 */
export function votersToKeep(view: ClusterView, leaving: MemberView | null): number {
  return leaving?.health === 'Healthy' ? quorumOf(view.expectedVoters) : view.quorum;
}

/** A cluster's state in Kubernetes: its guard, pods and reservations. */
export interface ReadCluster {
  readonly guard: Guard;
  readonly pods: readonly PodFacts[];
  readonly reservations: readonly Reservation[];
}

/** A Status answer and the pod that it came from. */
interface PodStatus extends StatusAnswer {
  readonly pod: string;
}

interface AgreedList {
  readonly clusterId: string;
  readonly key: string;
  readonly members: readonly ListedMember[];
}

/** Builds the cluster view without any I/O. `proof` is null until a proof has been requested. */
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

/** Returns the list's ids and learner flags as one comparable string. */
function listKey(list: readonly ListedMember[]): string {
  return list
    .map((member) => `${member.id}${member.learner ? '+' : ''}`)
    .sort()
    .join(',');
}

/** Returns every member list that a quorum of its own voters reports with the same cluster id. */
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
 * Builds the view for a cluster without an agreed member list. It still detects a missing leader,
 * and needs no quorum for that: after a quorum loss, only a minority of members is left to report
 * it.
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

/** Returns the leader that a quorum of voters names, whether or not the leader itself answers. */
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

/** Returns the leader that one member names, or null if it names none or its pods name different ones. */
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
  /** The confirmed leader, or null if there is none. */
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

/** Returns the health of a member that did not answer Status. */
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

/**
 * Lists the reasons, other than lag, why an answering member is not healthy. `leavingBecause` is
 * set if its pod is terminating or reserved.
 */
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
    // Learners don't serve MemberList.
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

/** Describes why a member with an active reservation does not count as healthy. */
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

/** True if the lag reaches `maxRaftLag`, unless the member has just served a linearizable read. */
function isBehind(
  lag: bigint,
  own: readonly PodStatus[],
  { guard, proof }: HealthContext,
): boolean {
  if (lag < BigInt(guard.policy.maxRaftLag)) return false;
  return !own.every(({ pod }) => proof?.get(pod)?.served === true);
}
