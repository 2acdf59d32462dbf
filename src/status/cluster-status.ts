import { isDataOnly } from '../decision/etcd-access.ts';
import { describeSeveralClusters, describeVolumesOfAnotherCluster } from '../decision/messages/several-clusters.ts';
import { hasVotersWithoutPod, MAY_RUN_ELSEWHERE } from '../decision/messages/out-of-reach.ts';
import { describeMissingPods } from '../decision/messages/missing-pods.ts';
import { findRemovedMemberAdvice } from '../decision/messages/pod-without-member.ts';
import { listProxyAdvice } from '../decision/messages/proxy.ts';
import { findSecretsAdvice } from '../decision/messages/rejected-credentials.ts';
import type { ReplaceContext } from '../decision/messages/replace-command.ts';
import { compareNames } from '../text/compare-names.ts';
import { formatNextSteps } from '../text/denial.ts';
import {
  countAllowedDisruptions,
  isLeader,
  getMemberName,
  type ClusterView,
  type MemberView,
} from '../decision/cluster-view.ts';
import type { Answer, Guard, PodFacts, StatefulSetState } from '../decision/situation.ts';
import { describeMissingMemberList } from '../decision/messages/format.ts';
import {
  buildFalseCondition,
  buildTrueCondition,
  buildUnknownCondition,
  type ConditionState,
} from '../kubernetes/api/metav1.ts';
import { METRICS_CONDITION } from '../kubernetes/guards/etcd-access.ts';
import type { EtcdGuard, MemberStatus } from '../kubernetes/guards/guard-resource.ts';
import { STATUS_COLUMNS } from '../kubernetes/guards/guard-resource-schema.ts';
import { buildWritableCondition, describeAlarm } from './alarms.ts';
import { adviseOnCrashedVoter } from './crashed-voter.ts';
import { buildDataKeptCondition } from './data-kept.ts';
import { describeNoPodSelected, type AcceptedCondition } from './accepted-condition.ts';
import { LEFTOVER_CONDITIONS, NO_LEFTOVERS, type LeftoverConditions } from './leftovers/leftovers.ts';
import type { Placement } from './placement.ts';
import { findWeaknesses } from './weaknesses.ts';
import { describeCause, summarizeHealthProblem } from '../decision/messages/causes.ts';

/** The members' answers in one round, by pod name, and the state of the cluster that follows from them. */
export interface RoundResult {
  readonly view: ClusterView;
  readonly answers: ReadonlyMap<string, Answer>;
  /** The StatefulSets that own the pods. Read only if no quorum answers, or a member may need a replacement. */
  readonly statefulSets?: readonly StatefulSetState[];
}

/** Makes the optional fields of a CRD type required, with null for an unknown value. */
type NullWhereUnknown<T> = {
  readonly [F in keyof T]-?: undefined extends T[F] ? Exclude<T[F], undefined> | null : T[F];
};

/** One entry of an EtcdGuard's `status.members`: a member, or a pod that matches no member. */
export type ObservedMember = NullWhereUnknown<Omit<MemberStatus, 'dataAtRisk'>> & Pick<MemberStatus, 'dataAtRisk'>;

/** The condition types in stored order. Clients might rely on the positions of the first three. */
const CONDITION_TYPES = [
  'Reachable',
  'Healthy',
  'Accepted',
  'Resilient',
  'InForce',
  'Injects',
  'DataKept',
  'Writable',
  'Progressing',
  'ServiceFound',
  'DeletionProtected',
  'Authenticated',
  METRICS_CONDITION,
  ...LEFTOVER_CONDITIONS,
] as const;

/** metav1.Condition. */
interface ObservedCondition extends ConditionState {
  /** `withMode` adds Auditing. */
  readonly type: (typeof CONDITION_TYPES)[number] | 'Auditing';
  readonly lastTransitionTime: string;
}

/** The status fields that every observation has a value for. */
interface RequiredStatusFields {
  readonly members: readonly ObservedMember[];
  readonly conditions: readonly ObservedCondition[];
  readonly lastCheckTime: string;
}

/** The `status` of an EtcdGuard, as far as one observation of the cluster determines it. */
export type ClusterStatus = RequiredStatusFields &
  NullWhereUnknown<Omit<EtcdGuard['status'], 'observedGeneration' | keyof RequiredStatusFields>>;

/** A freshly computed status or a stored one. */
export type DisplayedStatus = Partial<ClusterStatus> | EtcdGuard['status'];

/**
 * Returns the title and value of each status column, with `?` for an unknown value. `leaderless`
 * means that members answer but report no leader.
 */
export function formatStatusColumns(
  status: DisplayedStatus,
  leaderless: boolean,
): readonly (readonly [title: string, value: string])[] {
  const { leader } = status;
  const values = {
    ...status,
    leader: leader ?? (leaderless ? 'none' : null),
    health: formatHealthyVoters(status),
  };
  return STATUS_COLUMNS.map(({ title, field }) => [title, `${values[field] ?? '?'}`]);
}

/** Formats healthy and total voters as `3/3`, with `?` for what is unknown. */
export function formatHealthyVoters({ voters, healthyVoters, health }: DisplayedStatus): string {
  if (voters === null || voters === undefined) return health ?? '?';
  return `${healthyVoters ?? '?'}/${voters}`;
}

/** The members' answers in one round, and the pods that etcd-guard queried. */
interface ObservedCluster extends RoundResult {
  readonly guard?: Guard;
  readonly pods: readonly Pick<
    PodFacts,
    'ready' | 'servesTls' | 'name' | 'dataAtRisk' | 'isClaimUnread' | 'dataRecord' | 'setup'
  >[];
  /** The guard's selector in `kubectl get -l` syntax, if it has one. */
  readonly selector?: string | null;
  readonly placement?: Placement | undefined;
}

/**
 * The conditions about the etcd's rollouts, Services, authentication and metrics, and the owners of its claims. Only the
 * replica of etcd-guard that holds the Lease determines them. Only the one about the metrics is ever True.
 */
export interface WorkloadConditions {
  readonly Progressing: ConditionState | null;
  readonly ServiceFound: ConditionState | null;
  readonly Authenticated: ConditionState | null;
  readonly MetricsReachable: ConditionState | null;
  readonly DataKept: ConditionState | null;
}

/** What a status needs besides the view. Each condition is null for guards that it does not apply to. */
interface StatusExtras extends WorkloadConditions, LeftoverConditions {
  readonly InForce: ConditionState | null;
  readonly Injects: ConditionState | null;
  readonly DeletionProtected: ConditionState | null;
  readonly isInForce: boolean;
}

/** A cluster whose members etcd-guard could not query, and the reason. */
interface UnobservedCluster {
  readonly failure: string;
  readonly guard?: Guard;
  readonly pods?: ObservedCluster['pods'];
}

/**
 * Builds the status from etcd's answers, or from the reason why etcd was not asked. `now` is RFC
 * 3339.
 */
export function buildClusterStatus(
  cluster: ObservedCluster | UnobservedCluster,
  acceptance: AcceptedCondition,
  now: string,
  { isInForce, ...extras }: StatusExtras = {
    InForce: null,
    Injects: null,
    Progressing: null,
    ServiceFound: null,
    Authenticated: null,
    MetricsReachable: null,
    DataKept: null,
    DeletionProtected: null,
    ...NO_LEFTOVERS.conditions,
    isInForce: true,
  },
): ClusterStatus {
  const conditions = buildConditions(cluster, { Accepted: acceptance, ...extras }, now);
  const reason = findMostSevereReason(conditions, isInForce);
  const common = { conditions, reason, lastCheckTime: now, quorumSeenTime: null, mode: null };
  if ('failure' in cluster) {
    // Where only the data is kept, 0 would suggest that no pod can be deleted.
    const disruptionsAllowed = cluster.guard !== undefined && isDataOnly(cluster.guard) ? null : 0;
    return { leader: null, ...UNKNOWN_COUNTS, disruptionsAllowed, members: [], ...common };
  }
  const { view } = cluster;
  const leader = view.members.find(({ id }) => isLeader(view, id));
  return {
    leader: leader === undefined ? null : getMemberName(leader),
    ...(view.memberListState === 'agreed' ? getCounts(view) : UNKNOWN_COUNTS),
    disruptionsAllowed: acceptance.deniesAll === true ? 0 : countAllowedDisruptions(view),
    members: [
      ...view.members.map((member) => toMemberStatus(member, member === leader)),
      ...listPodsWithoutMember(cluster),
    ].sort(compareByPodName),
    ...common,
  };
}

function buildConditions(
  cluster: ObservedCluster | UnobservedCluster,
  { Accepted, ...extras }: Omit<StatusExtras, 'isInForce'> & { readonly Accepted: AcceptedCondition },
  now: string,
): readonly ObservedCondition[] {
  const { status, reason, message } = Accepted;
  const isReplacing = extras.ReplacementFinished !== null;
  const statesByType: Readonly<Record<(typeof CONDITION_TYPES)[number], ConditionState | null>> = {
    ...extras,
    DataKept: extras.DataKept ?? buildDataKeptCondition(cluster, isReplacing),
    Accepted: { status, reason, message },
    ...('failure' in cluster
      ? {
          Reachable: buildFalseCondition('NotAsked', cluster.failure),
          Healthy: UNKNOWN_CONDITION,
          Resilient: UNKNOWN_CONDITION,
          Writable: null,
        }
      : {
          Reachable: buildReachableCondition(cluster),
          ...buildMemberConditions(cluster, isReplacing),
          Writable: buildWritableCondition(cluster.view),
        }),
  };
  return CONDITION_TYPES.flatMap((type) => {
    const state = statesByType[type];
    return state === null ? [] : [{ type, ...state, lastTransitionTime: now }];
  });
}

/** The fields of a condition that tell since when it has had its status. */
export type ConditionTransition = Readonly<Record<'type' | 'status' | 'lastTransitionTime', string>>;

/** Carries over `lastTransitionTime` for each condition whose status has not changed. */
export function withTransitionTimes(
  status: ClusterStatus,
  previousConditions: readonly ConditionTransition[],
): ClusterStatus {
  const conditions = status.conditions.map((condition) => {
    const times = previousConditions
      .filter((candidate) => candidate.type === condition.type && candidate.status === condition.status)
      .map(({ lastTransitionTime }) => lastTransitionTime);
    // Take the earliest time. Compare the parsed times, because only some of the strings have fractional seconds.
    const [lastTransitionTime = ''] = [...times, condition.lastTransitionTime].sort(
      (a, b) => Date.parse(a) - Date.parse(b),
    );
    return { ...condition, lastTransitionTime };
  });
  return { ...status, conditions };
}

/**
 * The order in which conditions that are not True supply `status.reason`, most severe first. An entry is a condition
 * type, or a reason that ranks apart from its condition.
 * - DataKept is first, because imminent data loss is the worst problem.
 * - RestoreFinished is next, because a restore explains the outage, and even that there is no pod.
 * - Accepted and InForce follow, because a guard that fails either might protect nothing.
 * - Progressing precedes the conditions about etcd's health, because its reason also says why the rollout is blocked.
 * - MetricsReachable precedes Reachable, because it says why etcd can't be reached.
 * - Reachable precedes Healthy, because the health of an unreachable cluster is unknown.
 * - ServiceFound precedes Healthy, because a missing Service makes voters unhealthy. ServiceFound follows NoLeader and
 *   LeaderUnclear, so that it does not hide a lost quorum.
 * - ReplacementFinished precedes Healthy too, because a replacement explains an unhealthy or a missing voter.
 * - PasswordRejected follows Healthy, because it is kept while etcd is down, and would hide that.
 * - ClaimNotRead follows Healthy, because it says nothing about etcd.
 * - OverridesEnded follows the problems of etcd's health, for whose repair an override is usually set.
 * - TooFewVoters and the entries after it are last, because they may stay for good and would hide what follows them.
 */
const SEVERITY_ORDER: readonly string[] = [
  'DataKept',
  'RestoreFinished',
  'Accepted',
  'InForce',
  'Writable',
  'Progressing',
  METRICS_CONDITION,
  'Reachable',
  'NoLeader',
  'LeaderUnclear',
  'VolumesOfAnotherCluster',
  'ServiceFound',
  'ReplacementFinished',
  'Healthy',
  'PasswordRejected',
  'ClaimNotRead',
  'Resilient',
  'OverridesEnded',
  'TooFewVoters',
  'Injects',
  'DataNotPersistent',
  'QuorumOnOneNode',
  'Authenticated',
];
/**
 * A guard that has never seen a quorum might be used only to inject files into pods (`spec.inject`), so the Injects
 * condition moves up to follow InForce.
 */
const SEVERITY_ORDER_BEFORE_QUORUM = SEVERITY_ORDER.toSpliced(SEVERITY_ORDER.indexOf('InForce') + 1, 0, 'Injects');

function findMostSevereReason(conditions: readonly ObservedCondition[], isInForce: boolean): string | null {
  const failing = conditions.filter(({ status }) => status !== 'True');
  const order = isInForce ? SEVERITY_ORDER : SEVERITY_ORDER_BEFORE_QUORUM;
  const [first] = order.flatMap((name) =>
    failing.filter(({ type, reason }) => name === (order.includes(reason) ? reason : type)),
  );
  return first?.reason ?? null;
}

const UNKNOWN_CONDITION = buildUnknownCondition('NotReachable', 'not known while Reachable is not True');

const UNKNOWN_COUNTS = {
  voters: null,
  expectedVoters: null,
  healthyVoters: null,
  health: null,
  quorum: null,
};

function getCounts({ voters, expectedVoters, healthyVoters, quorum }: ClusterView) {
  const health = `${healthyVoters}/${voters}`;
  const expected = expectedVoters > voters ? expectedVoters : null;
  return { voters, expectedVoters: expected, healthyVoters, health, quorum };
}

function toMemberStatus(member: MemberView, isLeading: boolean): ObservedMember {
  const nonLeaderRole = member.learner ? 'Learner' : 'Follower';
  return {
    pod: member.pods[0] ?? null,
    // A member that never started has no name, and some API servers reject an empty string here.
    name: member.name || null,
    id: member.id,
    role: isLeading ? 'Leader' : nonLeaderRole,
    health: member.health,
    lag: member.lag === null ? null : Number(member.lag),
    ...(member.dataAtRisk !== null && { dataAtRisk: true }),
  };
}

/** A `status.members` entry in which everything is unknown. */
export const UNKNOWN_MEMBER: ObservedMember = {
  pod: null,
  name: null,
  id: null,
  role: null,
  health: 'Unknown',
  lag: null,
};

function listPodsWithoutMember({ view: { members }, pods }: ObservedCluster): readonly ObservedMember[] {
  const memberPods = new Set(members.flatMap((member) => member.pods));
  return pods.filter(({ name }) => !memberPods.has(name)).map(({ name }) => ({ ...UNKNOWN_MEMBER, pod: name }));
}

function compareByPodName(a: ObservedMember, b: ObservedMember): number {
  const getName = ({ pod, name }: ObservedMember): string => pod ?? name ?? '';
  return compareNames(getName(a), getName(b));
}

/** Builds Healthy and Resilient. Neither is True beside the data of another cluster, which may be the real one. */
function buildMemberConditions(
  cluster: ObservedCluster,
  isReplacing: boolean,
): Readonly<Record<'Healthy' | 'Resilient', ConditionState>> {
  const Healthy = buildHealthyCondition(cluster.view, describeStepsForCrashedVoter(cluster, isReplacing));
  const otherCluster = describeVolumesOfAnotherCluster(cluster.view, cluster);
  if (otherCluster === null) return { Healthy, Resilient: buildResilientCondition(cluster, isReplacing) };
  const condition = buildFalseCondition(
    'VolumesOfAnotherCluster',
    `${otherCluster.cause}. Next: ${otherCluster.advice}`,
  );
  return { Healthy: Healthy.status === 'True' ? condition : Healthy, Resilient: condition };
}

function toReplaceContext({ guard, pods, statefulSets = [], view }: ObservedCluster): ReplaceContext {
  return { situation: { guards: guard ? [{ ...guard, statefulSets }] : [], pods }, view };
}

/** Returns the steps for a crashed voter, except during a replacement, or if the members may not have the real data. */
export function describeStepsForCrashedVoter(cluster: ObservedCluster, isReplacing: boolean): string | null {
  if (isReplacing || describeVolumesOfAnotherCluster(cluster.view, cluster) !== null) return null;
  return adviseOnCrashedVoter(toReplaceContext(cluster));
}

function buildResilientCondition(cluster: ObservedCluster, isReplacing: boolean): ConditionState {
  const { view, pods, placement } = cluster;
  if (view.memberListState !== 'agreed') return UNKNOWN_CONDITION;
  const weaknesses = findWeaknesses(view, pods, placement);
  const [mostSevere] = weaknesses;
  if (mostSevere === undefined) {
    return buildTrueCondition('LossTolerated', 'there are enough voters to lose one, and no learner is behind');
  }
  // An unfinished replacement adds the missing voter itself.
  const rejoin = isReplacing ? null : findRemovedMemberAdvice(toReplaceContext(cluster));
  const sentences = weaknesses.map(({ sentence, addAdvice }) =>
    addAdvice === undefined || isReplacing || rejoin !== null ? sentence : `${sentence}: ${addAdvice}`,
  );
  const next = rejoin === null ? '' : `. ${formatNextSteps([rejoin])}`;
  return buildFalseCondition(mostSevere.reason, sentences.join('; ') + next);
}

function buildReachableCondition(cluster: ObservedCluster): ConditionState {
  const { memberListState } = cluster.view;
  const noListMessage = describeMissingMemberList(memberListState);
  if (noListMessage === null) {
    return buildTrueCondition('QuorumAnswers', 'a quorum of voters agrees on the member list');
  }
  if (memberListState === 'conflicting') {
    const { cause, advice } = describeSeveralClusters(cluster.answers);
    return buildFalseCondition('SeveralMemberLists', `${cause}. Next: ${advice}`);
  }
  if (cluster.pods.length === 0) {
    return buildFalseCondition('NoPodSelected', describeNoPodSelected(cluster.selector ?? null));
  }
  const causes = [...describeFailedAnswers(cluster.answers), ...describeVotersWithoutPod(cluster)];
  const advice = findSecretsAdvice(cluster.guard, cluster) ?? listProxyAdvice(cluster).map(([text]) => text);
  return buildFalseCondition('NoAgreedMemberList', [noListMessage, ...causes].concat(advice).join('; '));
}

function describeVotersWithoutPod(cluster: ObservedCluster): readonly string[] {
  const missingPods = describeMissingPods(cluster.statefulSets ?? [], cluster.pods);
  if (missingPods !== null) return [missingPods];
  return hasVotersWithoutPod(cluster) ? [MAY_RUN_ELSEWHERE] : [];
}

/** Returns `POD: CAUSE` for each pod whose member gave no Status. */
export function describeFailedAnswers(answers: RoundResult['answers']): readonly string[] {
  return [...answers].flatMap(([pod, answer]) =>
    answer.kind === 'status' ? [] : `${pod}: ${describeCause(answer.cause)}`,
  );
}

/** The reason and message of the Healthy condition for each state of the leader. */
const LEADER_PROBLEMS = {
  confirmed: null,
  leaderless: { reason: 'NoLeader', message: 'voters answer, but none reports a leader' },
  unclear: { reason: 'LeaderUnclear', message: 'no quorum of voters agrees on a leader' },
};

const CORRUPT_ALARM_WITHOUT_MEMBER = {
  reason: 'CorruptAlarm',
  message: 'etcd has a CORRUPT alarm that names no member: writes are refused, and any voter may have the damaged data',
};

function buildHealthyCondition(view: ClusterView, nextSteps: string | null): ConditionState {
  if (view.memberListState !== 'agreed') return UNKNOWN_CONDITION;
  const leaderProblem =
    LEADER_PROBLEMS[view.leader.kind] ?? (view.hasCorruptAlarmWithoutMember ? CORRUPT_ALARM_WITHOUT_MEMBER : null);
  const unhealthyVoters = view.members.filter(({ learner, health }) => !learner && health !== 'Healthy');
  // A NOSPACE alarm blocks writes but not the quorum, so it does not affect health.
  const noSpaceMessages = view.noSpace.map((id) => `${describeAlarm(view, id, 'NOSPACE')}, so that writes are refused`);
  if (leaderProblem === null && unhealthyVoters.length === 0) {
    const healthyMessage = 'a leader is confirmed and all voters are healthy';
    return buildTrueCondition('AllVotersHealthy', [healthyMessage, ...noSpaceMessages].join('; '));
  }
  const voterMessages = unhealthyVoters.map((member) => `${getMemberName(member)}: ${summarizeHealthProblem(member)}`);
  const message = [
    ...(leaderProblem === null ? [] : [leaderProblem.message]),
    ...voterMessages,
    ...noSpaceMessages,
  ].join('; ');
  return buildFalseCondition(
    leaderProblem?.reason ?? 'NotAllVotersHealthy',
    nextSteps === null ? message : `${message}. ${nextSteps}`,
  );
}
