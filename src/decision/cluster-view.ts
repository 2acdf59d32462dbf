import { identifyPods, type Identities } from './identity.ts';
import type { MemberId } from './member-id.ts';
import type {
  Answer,
  AnswerForRules,
  GuardForRules,
  ListedMember,
  PodForRules,
  ReservationForRules,
  SituationForRules,
  StatusAnswer,
} from './situation.ts';
import { NO_ANSWER, type HealthProblem } from './cause.ts';

/** A member's health. Only `Healthy` members count towards the quorum. */
export type Health = 'Healthy' | 'Unhealthy' | 'Unknown';

/** The observed state of one member in the member list. */
export interface MemberView {
  readonly id: MemberId;
  readonly name: string;
  readonly learner: boolean;
  readonly peerUrls: readonly string[];
  /** The pods that answer as this member, followed by the silent pods that match it. Usually there is one. */
  readonly pods: readonly string[];
  readonly health: Health;
  /** The most severe reason why the member is not healthy, or null if it is healthy. */
  readonly problem: HealthProblem | null;
  /** How many entries the member is behind the highest raft index of any voter, or null if it did not answer. */
  readonly lag: bigint | null;
  /** True if lag is the only reason why the member is not healthy. */
  readonly isOnlyLagging: boolean;
  /** True if the member's pod is terminating or reserved. */
  readonly isDisrupted: boolean;
  /**
   * Set if the member's data could be lost with its pod even though the data is on a persistent volume; otherwise null.
   * The value says where the data is, as in "on claim data-etcd-0, whose deletion was allowed".
   */
  readonly dataAtRisk: string | null;
  readonly namesItselfLeader: boolean;
}

/** Returns the member's pod name if known, else its member name, else (if it never started) its id. */
export function getMemberName({ pods, name, id }: Pick<MemberView, 'pods' | 'name' | 'id'>): string {
  return pods[0] ?? (name || id);
}

/**
 * What is known about the cluster's leader. `confirmed`: a quorum of voters names this member. `leaderless`: all voters
 * that answer report no leader. `unclear`: anything else, for example if no voter answers or the voters disagree.
 */
export type LeaderView =
  | { readonly kind: 'confirmed'; readonly id: MemberId }
  | { readonly kind: 'leaderless' }
  | { readonly kind: 'unclear' };

/** True if a quorum of voters names this member as leader. */
export function isLeader(view: Pick<ClusterView, 'leader'> | null | undefined, id: MemberId | null): boolean {
  return view?.leader.kind === 'confirmed' && view.leader.id === id;
}

/**
 * Whether the voters agree on a member list. A list counts if a quorum of the voters on it reports it.
 * - `agreed`: exactly one list counts.
 * - `no-quorum`: no list counts, for example because too few voters answer.
 * - `conflicting`: more than one list counts, so the pods belong to separate etcd clusters.
 */
export type MemberListState = 'agreed' | 'no-quorum' | 'conflicting';

/** The state of an etcd cluster, derived from its members' answers. */
export interface ViewForRules {
  /** Whether the voters agree on a member list. Unless they do, `members` is empty and the counts are 0. */
  readonly memberListState: MemberListState;
  readonly clusterId: string | null;
  readonly leader: LeaderView;
  readonly members: readonly MemberView[];
  readonly voters: number;
  readonly quorum: number;
  /**
   * How many voters the cluster should have. Greater than `voters` if the cluster has lost voters, for example
   * through `member remove`.
   */
  readonly expectedVoters: number;
  readonly healthyVoters: number;
  /** Members with a NOSPACE alarm. The alarm blocks writes but does not affect the quorum. */
  readonly noSpace: readonly MemberId[];
  /** The members that a CORRUPT alarm names, including removed ones. */
  readonly corrupt: readonly MemberId[];
  /** Set if a CORRUPT alarm names no member: any member's data may be the damaged copy. */
  readonly hasCorruptAlarmWithoutMember?: true;
  /** By metrics, which have no cluster id: the pods that may run a member of another cluster than the agreed one. */
  readonly foreignPods?: readonly string[];
  /**
   * Returns the ids of the members that the pod could be running. The result includes null if the pod might run no
   * member, and is empty if there is no agreed member list.
   */
  candidateMemberIds(pod: string): readonly (MemberId | null)[];
}

/** A view with the facts that only messages use. */
export interface ClusterView extends ViewForRules {
  /** The highest term that any voter reported, or null if none did. */
  readonly term: bigint | null;
  /** Set if voters have answered by their metrics, which have no term and no alarms. */
  readonly fromMetrics?: { readonly isListEstimated: boolean };
  /** Set if the agreed cluster has taken the place of the members that the status has recorded by metrics. */
  readonly hasDisplacedMembers?: true;
}

/** The number of voters in the smallest cluster that keeps its quorum without one of them. */
export const MIN_FAULT_TOLERANT_SIZE = 3;

/**
 * Returns the quorum size: more than half of the voters in the member list. The member whose pod is to be
 * deleted is counted too, because a member remains a voter after its pod is deleted.
 */
export function getQuorumSize(voters: number): number {
  return Math.floor(voters / 2) + 1;
}

/** True if a quorum of voters agrees on the member list and on the leader. */
export function hasQuorum({ memberListState, leader }: ViewForRules): boolean {
  return memberListState === 'agreed' && leader.kind === 'confirmed';
}

/** True if the member that gave this answer lists only itself, and leads. */
export function isClusterOfOne(answer: AnswerForRules | null | undefined): boolean {
  if (answer?.kind !== 'status' || answer.leader !== answer.id) return false;
  return answer.memberList !== null && toListKey(answer.memberList) === answer.id;
}

/** Returns the kinds of alarm that are active. Each makes etcd refuse writes. */
export function listAlarms(view: ViewForRules): readonly ('NOSPACE' | 'CORRUPT')[] {
  return [
    ...(view.noSpace.length > 0 ? ['NOSPACE' as const] : []),
    ...(view.corrupt.length > 0 || view.hasCorruptAlarmWithoutMember ? ['CORRUPT' as const] : []),
  ];
}

/**
 * True if the target answers as a listed member and all other members answer too, so pods that were not read can't
 * change the view. Matching a member to a silent pod is not enough: the member might really run in an unread pod.
 */
export function allMembersAnswer({ members }: ViewForRules, target: AnswerForRules | undefined): boolean {
  const isListed = target?.kind === 'status' && members.some(({ id }) => id === target.id);
  return isListed && members.every(({ lag }) => lag !== null);
}

/** The voters that are left when some members go. Those that are down or otherwise unhealthy are in no list. */
export interface RemainingVoters {
  /** The voters that count towards the quorum: they are healthy, and their data is not at risk. */
  readonly healthy: readonly MemberView[];
  /** The voters that would count if they did not lag. */
  readonly lagging: readonly MemberView[];
  /** The voters that would count, or only lag, if their data were not at risk. Any end of their pods destroys it. */
  readonly losingData: readonly MemberView[];
}

/** Returns the voters that remain without the given members. Reviews, status and commands all count with this. */
export function findRemainingVoters(
  view: ViewForRules | null,
  removedIds: readonly (MemberId | null)[] = [],
): RemainingVoters {
  const working = (view?.members ?? []).filter(
    ({ id, learner, health, isOnlyLagging }) =>
      !learner && !removedIds.includes(id) && (health === 'Healthy' || isOnlyLagging),
  );
  const keepingData = working.filter(({ dataAtRisk }) => dataAtRisk === null);
  return {
    healthy: keepingData.filter(({ health }) => health === 'Healthy'),
    lagging: keepingData.filter(({ health }) => health !== 'Healthy'),
    losingData: working.filter(({ dataAtRisk }) => dataAtRisk !== null),
  };
}

/** Returns how many of the remaining voters exceed the quorum of expected voters, or 0 without a confirmed leader. */
export function countAllowedDisruptions(view: ViewForRules): number {
  if (view.leader.kind !== 'confirmed') return 0;
  return Math.max(0, findRemainingVoters(view).healthy.length - getQuorumSize(view.expectedVoters));
}

/**
 * Returns how many healthy voters must remain when the target's pod is deleted. For a healthy target, that is a quorum
 * of the expected voters. Otherwise etcd's actual quorum is enough, so that a cluster that has lost voters can still be
 * repaired.
 */
export function countVotersToKeep(view: ViewForRules, target: MemberView | null): number {
  return target?.health === 'Healthy' ? getQuorumSize(view.expectedVoters) : view.quorum;
}

/** A cluster's state in Kubernetes: its guard, pods and reservations. */
export interface ClusterState {
  readonly guard: GuardForRules;
  readonly pods: readonly PodForRules[];
  readonly reservations: readonly ReservationForRules[];
}

/** A Status answer and the pod that it came from. */
interface PodStatus extends StatusAnswer {
  readonly pod: string;
}

/** A member list that a quorum of its voters reports. */
interface AgreedList {
  readonly clusterId: string;
  /** The result of `toListKey` for the members. */
  readonly key: string;
  readonly members: readonly ListedMember[];
}

/** Builds the cluster view without any I/O. `answers` is keyed by pod name. `proof` is null until one is requested. */
export function buildClusterView(
  cluster: ClusterState,
  answers: ReadonlyMap<string, Answer>,
  proof: SituationForRules['proof'] = null,
): ClusterView {
  const statuses = cluster.pods.flatMap(({ name }) => {
    const answer = answers.get(name);
    return answer?.kind === 'status' ? [{ ...answer, pod: name }] : [];
  });
  const [agreedList, secondList] = findAgreedLists(statuses);
  if (agreedList === undefined) return buildViewWithoutList('no-quorum', statuses);
  if (secondList !== undefined) return buildViewWithoutList('conflicting', statuses);
  return buildViewFromList(agreedList, statuses, { ...cluster, answers, proof });
}

/**
 * Returns the view that the status shows and stores. A cluster that has taken the place of the recorded members counts
 * as one of several. The status then keeps those members, on which the denials for their pods depend.
 */
export function toViewForStatus(view: ClusterView): ClusterView {
  if (view.hasDisplacedMembers !== true) return view;
  return { ...buildViewWithoutList('conflicting', []), ...(view.fromMetrics && { fromMetrics: view.fromMetrics }) };
}

/** Returns the list's ids and learner flags as one comparable string. */
function toListKey(list: readonly ListedMember[]): string {
  return list
    .map((member) => `${member.id}${member.learner ? '+' : ''}`)
    .sort()
    .join(',');
}

/** Returns every member list that a quorum of its own voters reports with the same cluster id. */
function findAgreedLists(statuses: readonly PodStatus[]): readonly AgreedList[] {
  const reports = statuses.flatMap(({ id, clusterId, memberList }) =>
    memberList === null ? [] : [{ reporter: id, clusterId, key: toListKey(memberList), members: memberList }],
  );
  const reportsByList = Map.groupBy(reports, ({ clusterId, key }) => `${clusterId} ${key}`);
  return [...reportsByList.values()].flatMap((lists) => {
    const reporters = new Set(lists.map(({ reporter }) => reporter));
    return lists.slice(0, 1).filter(({ members }) => {
      const voters = members.filter(({ learner }) => !learner);
      return voters.filter(({ id }) => reporters.has(id)).length >= getQuorumSize(voters.length);
    });
  });
}

/**
 * Builds the view for a cluster without an agreed member list. With `no-quorum`, the cluster counts as leaderless if
 * all voters that answer report no leader. A minority of voters is enough, since no more are left after a quorum loss.
 */
function buildViewWithoutList(
  memberListState: 'no-quorum' | 'conflicting',
  statuses: readonly PodStatus[],
): ClusterView {
  const voters = statuses.filter(
    (status) => !status.memberList?.some(({ id, learner }) => id === status.id && learner),
  );
  const leaderless = memberListState === 'no-quorum' && allReportNoLeader(voters);
  return {
    memberListState,
    clusterId: null,
    leader: { kind: leaderless ? 'leaderless' : 'unclear' },
    ...summarizeAnswers(voters),
    members: [],
    voters: 0,
    expectedVoters: 0,
    quorum: 0,
    healthyVoters: 0,
    noSpace: [],
    corrupt: [],
    candidateMemberIds: () => [],
  };
}

function summarizeAnswers(voters: readonly PodStatus[]): Pick<ClusterView, 'term' | 'fromMetrics'> {
  const metrics = voters.flatMap(({ fromMetrics }) => fromMetrics ?? []);
  return {
    term: findMax(voters.flatMap(({ term }) => term ?? [])),
    ...(metrics.length > 0 && { fromMetrics: { isListEstimated: metrics.some((one) => one.isListEstimated) } }),
  };
}

function allReportNoLeader(voters: readonly PodStatus[]): boolean {
  return voters.length > 0 && voters.every(({ leader }) => leader === null);
}

function buildViewFromList(
  list: AgreedList,
  statuses: readonly PodStatus[],
  cluster: ClusterState & Pick<HealthContext, 'answers' | 'proof'>,
): ClusterView {
  const voterIds = new Set(list.members.filter((member) => !member.learner).map((member) => member.id));
  const clusterStatuses = statuses.filter(({ clusterId }) => clusterId === list.clusterId);
  const voterStatuses = clusterStatuses.filter(({ id }) => voterIds.has(id));
  const leader = determineLeader(voterStatuses, voterIds);
  const identities = identifyPods(list.members, cluster.pods, cluster.answers, list.clusterId);
  const context: HealthContext = {
    ...cluster,
    list,
    leader: leader.kind === 'confirmed' ? leader.id : null,
    identities,
    statuses: clusterStatuses,
    corrupt: new Set(clusterStatuses.flatMap(({ corrupt }) => corrupt)),
    highestIndex: findMax(voterStatuses.map(({ raftIndex }) => raftIndex)) ?? 0n,
  };
  const members = list.members.map((member) => buildMemberView(member, context));
  return {
    memberListState: 'agreed',
    clusterId: list.clusterId,
    leader,
    ...summarizeAnswers(voterStatuses),
    members,
    voters: voterIds.size,
    expectedVoters: Math.max(voterIds.size, cluster.guard.voters ?? 0),
    quorum: getQuorumSize(voterIds.size),
    healthyVoters: members.filter((member) => !member.learner && member.health === 'Healthy').length,
    noSpace: [...new Set(voterStatuses.flatMap(({ noSpace }) => noSpace))],
    corrupt: [...context.corrupt],
    ...(clusterStatuses.some(({ hasCorruptAlarmWithoutMember }) => hasCorruptAlarmWithoutMember) && {
      hasCorruptAlarmWithoutMember: true,
    }),
    ...summarizeForeignPods(list, voterStatuses, identities),
    candidateMemberIds: (pod) => identities.candidateMemberIds(pod),
  };
}

/** A pod is foreign if each voter that reports the list says so, and the pod may run none of the list's members. */
function summarizeForeignPods(
  list: AgreedList,
  voterStatuses: readonly PodStatus[],
  identities: Identities,
): Pick<ClusterView, 'foreignPods' | 'hasDisplacedMembers'> {
  if (!voterStatuses.some(({ foreignPods = [] }) => foreignPods.length > 0)) return {};
  const reports = voterStatuses.filter(({ memberList }) => memberList !== null && toListKey(memberList) === list.key);
  const foreignPods = (reports[0]?.foreignPods ?? [])
    .filter((pod) => reports.every((report) => report.foreignPods?.includes(pod)))
    .filter((pod) => identities.candidateMemberIds(pod).includes(null));
  const isDisplaced = (pod: string) => reports.every(({ fromMetrics }) => fromMetrics?.displacedPods?.includes(pod));
  return { foreignPods, ...(foreignPods.some(isDisplaced) && { hasDisplacedMembers: true }) };
}

/** Returns the leader that a quorum of voters names, whether or not the leader itself answers. */
function determineLeader(voterStatuses: readonly PodStatus[], voterIds: ReadonlySet<MemberId>): LeaderView {
  if (allReportNoLeader(voterStatuses)) return { kind: 'leaderless' };
  const namedLeaders = [...voterIds].map((voter) => findReportedLeader(voterStatuses.filter(({ id }) => id === voter)));
  for (const id of voterIds) {
    const votes = namedLeaders.filter((leader) => leader === id).length;
    if (votes >= getQuorumSize(voterIds.size)) return { kind: 'confirmed', id };
  }
  return { kind: 'unclear' };
}

/** Returns the leader that one member names, or null if it names none or its pods name different ones. */
function findReportedLeader(memberStatuses: readonly PodStatus[]): MemberId | null {
  const namedLeader = memberStatuses[0]?.leader ?? null;
  return memberStatuses.every(({ leader }) => leader === namedLeader) ? namedLeader : null;
}

function findMax(values: readonly bigint[]): bigint | null {
  return values.reduce<bigint | null>((a, b) => (a === null || b > a ? b : a), null);
}

/** The inputs for determining each member's health. */
interface HealthContext extends ClusterState {
  readonly answers: ReadonlyMap<string, AnswerForRules>;
  readonly proof: SituationForRules['proof'];
  readonly list: AgreedList;
  /** The confirmed leader, or null if there is none. */
  readonly leader: MemberId | null;
  readonly identities: Identities;
  readonly statuses: readonly PodStatus[];
  readonly corrupt: ReadonlySet<MemberId>;
  readonly highestIndex: bigint;
}

function buildMemberView(member: ListedMember, context: HealthContext): MemberView {
  const { id, name, learner, peerUrls = [] } = member;
  const memberStatuses = context.statuses.filter((status) => status.id === id);
  const pods = [...new Set([...memberStatuses.map(({ pod }) => pod), ...context.identities.getPods(id)])];
  const problems = listHealthProblems(member, memberStatuses, pods, context);
  const lag = getLag(memberStatuses, context);
  const lagging = lag !== null && isBehind(lag, memberStatuses, context);
  const [problem = lagging ? ({ kind: 'Behind', lag } as const) : null] = problems;
  const isOnlyLagging = problems.length === 0 && lagging;
  const isDisrupted = problems.some(isDisruption);
  const namesItselfLeader = memberStatuses.some(({ leader }) => leader === id);
  const memberPods = context.pods.filter((pod) => pods.includes(pod.name));
  const dataAtRisk = memberPods.find((pod) => pod.dataAtRisk !== undefined)?.dataAtRisk ?? null;
  const identity = { id, name, learner, peerUrls, pods };
  const partialView = {
    ...identity,
    lag,
    isOnlyLagging,
    isDisrupted,
    dataAtRisk,
    namesItselfLeader,
  };
  if (memberStatuses.length === 0) return { ...partialView, ...getSilentMemberHealth(partialView, context) };
  return { ...partialView, health: problem === null ? 'Healthy' : 'Unhealthy', problem };
}

/** True if the problem is that the member's pod is about to go. */
export function isDisruption(problem: HealthProblem | null): boolean {
  return problem?.kind === 'Terminating' || problem?.kind === 'Reserved';
}

/** Returns the health of a member that did not answer Status. */
function getSilentMemberHealth(
  { id, pods }: Pick<MemberView, 'id' | 'pods'>,
  { answers, identities, pods: allPods }: HealthContext,
): Pick<MemberView, 'health' | 'problem'> {
  const failedAnswers = pods.flatMap((pod) => {
    const answer = answers.get(pod);
    return answer === undefined || answer.kind === 'status' ? [] : [answer];
  });
  const health = failedAnswers.some(({ kind }) => kind === 'error') ? 'Unhealthy' : 'Unknown';
  const hasCandidatePod = allPods.some(({ name }) => identities.candidateMemberIds(name).includes(id));
  const noPod = { kind: hasCandidatePod ? 'NoKnownPod' : 'NoPod' } as const;
  return { health, problem: failedAnswers[0]?.cause ?? (pods.length === 0 ? noPod : NO_ANSWER) };
}

/** Lists the reasons, other than lag, why a member is not healthy, the most severe first. */
function listHealthProblems(
  { id, learner }: ListedMember,
  memberStatuses: readonly PodStatus[],
  pods: readonly string[],
  { leader, list, corrupt, pods: allPods, reservations }: HealthContext,
): readonly HealthProblem[] {
  const memberPods = allPods.filter(({ name }) => pods.includes(name));
  const reservation = reservations.find((candidate) => !candidate.isForTarget && pods.includes(candidate.pod));
  const problems: readonly (HealthProblem | false)[] = [
    ...memberStatuses.map(({ memberList }) =>
      // Learners don't serve MemberList.
      memberList === null ? !learner && { kind: 'NoMemberList' as const } : compareLists(memberList, list),
    ),
    memberStatuses.some((status) => status.leader === null || status.leader !== leader) && {
      kind: 'OtherLeader',
    },
    corrupt.has(id) && { kind: 'CorruptAlarm' },
    memberPods.some((pod) => pod.terminating) && { kind: 'Terminating' },
    memberPods.some((pod) => pod.pending === true) && { kind: 'StandInDown' },
    reservation !== undefined && {
      kind: 'Reserved',
      ageMs: reservation.ageMs,
      expiresInMs: reservation.expiresInMs,
    },
  ];
  return problems.filter((problem) => problem !== false);
}

/** Returns how a member's list differs from the agreed one, or false if it does not. */
function compareLists(own: readonly ListedMember[], agreed: AgreedList): HealthProblem | false {
  if (toListKey(own) === agreed.key) return false;
  const extra = subtractMembers(own, agreed.members);
  return { kind: 'OtherMemberList', extra, missing: subtractMembers(agreed.members, own) };
}

function subtractMembers(members: readonly ListedMember[], others: readonly ListedMember[]) {
  return members.filter(({ id }) => !others.some((other) => other.id === id));
}

function getLag(memberStatuses: readonly PodStatus[], { highestIndex }: HealthContext): bigint | null {
  const [applied] = memberStatuses.map(({ appliedIndex }) => appliedIndex).sort((a, b) => (a < b ? -1 : 1));
  if (applied === undefined) return null;
  return highestIndex > applied ? highestIndex - applied : 0n;
}

/** True if the lag reaches `maxRaftLag`, unless the member has just served a linearizable read. */
function isBehind(lag: bigint, memberStatuses: readonly PodStatus[], { guard, proof }: HealthContext): boolean {
  if (lag < BigInt(guard.policy.maxRaftLag)) return false;
  return !memberStatuses.every(({ pod }) => proof?.get(pod)?.served === true);
}
