import { byName } from '../text/by-name.ts';
import {
  disruptionsAllowed,
  leads,
  memberName,
  type ClusterView,
  type MemberView,
} from '../decision/cluster-view.ts';
import type { Answer, PodFacts } from '../decision/situation.ts';
import { whyNoList } from '../decision/words/wording.ts';
import { isFalse, isTrue, isUnknown, type ConditionState } from '../cluster/api/metav1.ts';
import type { EtcdGuard, MemberStatus } from '../cluster/guards/guard-resource.ts';
import { STATUS_COLUMNS } from '../cluster/guards/guard-resource-schema.ts';
import { dataKept } from './losing.ts';
import { nothingSelected, type Acceptance } from './spec-acceptance.ts';
import { weaknessesOf } from './weaknesses.ts';

export interface Answered {
  readonly view: ClusterView;
  readonly answers: ReadonlyMap<string, Answer>;
}

/** Makes the optional fields of a CRD type required, with null for an unknown value. */
type NullWhereUnknown<T> = {
  readonly [F in keyof T]-?: undefined extends T[F] ? Exclude<T[F], undefined> | null : T[F];
};

/** One entry of an EtcdGuard's `status.members`: a member, or a pod that matches no member. */
export type ObservedMember = NullWhereUnknown<MemberStatus>;

/** The condition types in stored order. Clients may rely on the positions of the first three. */
const CONDITIONS = [
  'Reachable',
  'Healthy',
  'Accepted',
  'Resilient',
  'InForce',
  'Injects',
  'DataKept',
] as const;

/** metav1.Condition. */
interface ObservedCondition extends ConditionState {
  readonly type: (typeof CONDITIONS)[number];
  readonly lastTransitionTime: string;
}

/** The status fields that every observation has a value for. */
interface AlwaysKnown {
  readonly disruptionsAllowed: number;
  readonly members: readonly ObservedMember[];
  readonly conditions: readonly ObservedCondition[];
  readonly lastCheckTime: string;
}

/** The `status` of an EtcdGuard, as far as one observation of the cluster determines it. */
export type ClusterStatus = AlwaysKnown &
  NullWhereUnknown<Omit<EtcdGuard['status'], 'observedGeneration' | keyof AlwaysKnown>>;

/** A freshly computed status or a stored one. */
export type ShownStatus = Partial<ClusterStatus> | EtcdGuard['status'];

/**
 * Returns the title and value of each status column, with `?` for an unknown value. `leaderless`
 * means that members answer but report no leader.
 */
export function figuresOf(
  status: ShownStatus,
  leaderless: boolean,
): readonly (readonly [title: string, figure: string])[] {
  const { leader } = status;
  const shown = {
    ...status,
    leader: leader ?? (leaderless ? 'none' : null),
    health: healthOf(status),
  };
  return STATUS_COLUMNS.map(({ title, field }) => [title, `${shown[field] ?? '?'}`]);
}

/** Formats healthy and total voters as `3/3`, with `?` for what is unknown. */
export function healthOf({ voters, healthyVoters }: ShownStatus): string {
  if (voters === null || voters === undefined) return '?';
  return `${healthyVoters ?? '?'}/${voters}`;
}

/** The answers of a cluster, and the pods that were asked. */
interface HeardCluster extends Answered {
  readonly pods: readonly Pick<PodFacts, 'name' | 'losing'>[];
  /** The guard's selector in `kubectl get -l` syntax, if it has one. */
  readonly selector?: string | null;
}

/** Conditions that apply only to some guards, and are null for the others. */
interface Besides {
  readonly InForce: ConditionState | null;
  readonly Injects: ConditionState | null;
  /** True if a quorum of the cluster has ever been seen. */
  readonly isSeen: boolean;
}

/** A cluster that could not be asked, and the reason. */
interface UnaskedCluster {
  readonly fault: string;
  readonly pods?: HeardCluster['pods'];
}

/**
 * Builds the status from etcd's answers, or from the reason why it was not asked. `now` is RFC
 * 3339.
 */
export function clusterStatus(
  seen: HeardCluster | UnaskedCluster,
  acceptance: Acceptance,
  now: string,
  { isSeen, ...besides }: Besides = { InForce: null, Injects: null, isSeen: true },
): ClusterStatus {
  const conditions = conditionsOf(seen, { Accepted: acceptance, ...besides }, now);
  const reason = gravest(conditions, isSeen);
  const common = { conditions, reason, lastCheckTime: now, quorumSeenTime: null };
  if ('fault' in seen) {
    return { leader: null, ...NOT_COUNTED, disruptionsAllowed: 0, members: [], ...common };
  }
  const { view } = seen;
  const leader = view.members.find(({ id }) => leads(view, id));
  return {
    leader: leader === undefined ? null : memberName(leader),
    ...(view.list === 'agreed' ? counts(view) : NOT_COUNTED),
    disruptionsAllowed: acceptance.refusesAll === true ? 0 : disruptionsAllowed(view),
    members: [
      ...view.members.map((member) => memberStatus(member, member === leader)),
      ...noMembers(seen),
    ].sort(byPodName),
    ...common,
  };
}

function conditionsOf(
  seen: HeardCluster | UnaskedCluster,
  { Accepted, ...besides }: Omit<Besides, 'isSeen'> & { readonly Accepted: Acceptance },
  now: string,
): readonly ObservedCondition[] {
  const { status, reason, message } = Accepted;
  const found: Readonly<Record<ObservedCondition['type'], ConditionState | null>> = {
    DataKept: dataKept(seen.pods ?? []),
    ...besides,
    Accepted: { status, reason, message },
    ...('fault' in seen
      ? { Reachable: isFalse('NotAsked', seen.fault), Healthy: NOT_KNOWN, Resilient: NOT_KNOWN }
      : { Reachable: reachable(seen), Healthy: healthy(seen.view), Resilient: resilient(seen) }),
  };
  return CONDITIONS.flatMap((type) => {
    const state = found[type];
    return state === null ? [] : [{ type, ...state, lastTransitionTime: now }];
  });
}

/** The fields of a condition that tell since when it has had its status. */
export type Since = Readonly<Record<'type' | 'status' | 'lastTransitionTime', string>>;

/** Carries over `lastTransitionTime` for each condition whose status has not changed. */
export function withTimes(status: ClusterStatus, before: readonly Since[]): ClusterStatus {
  const timed = status.conditions.map((condition) => {
    const times = before
      .filter((one) => one.type === condition.type && one.status === condition.status)
      .map(({ lastTransitionTime }) => lastTransitionTime);
    // Compare parsed times, because only some have fractional seconds.
    const [lastTransitionTime = ''] = [...times, condition.lastTransitionTime].sort(
      (a, b) => Date.parse(a) - Date.parse(b),
    );
    return { ...condition, lastTransitionTime };
  });
  return { ...status, conditions: timed };
}

/**
 * Condition types, most severe first. Imminent data loss is the worst. A guard that is not accepted
 * or not in force may protect nothing, and the health of an unreachable cluster is unknown.
 */
const GRAVEST_FIRST: readonly ObservedCondition['type'][] = [
  'DataKept',
  'Accepted',
  'InForce',
  'Reachable',
  'Healthy',
  'Resilient',
  'Injects',
];
/** The order for a guard that has never seen a quorum, which may exist only for injection. */
const GRAVEST_OF_UNSEEN = GRAVEST_FIRST.toSpliced(3, 0, 'Injects');

function gravest(all: readonly ObservedCondition[], isSeen: boolean): string | null {
  const wrong = all.filter(({ status }) => status !== 'True');
  const order = isSeen ? GRAVEST_FIRST : GRAVEST_OF_UNSEEN;
  const [first] = order.flatMap((type) => wrong.filter((one) => one.type === type));
  return first?.reason ?? null;
}

const NOT_KNOWN = isUnknown('NotReachable', 'not known while Reachable is not True');

const NOT_COUNTED = {
  voters: null,
  expectedVoters: null,
  healthyVoters: null,
  health: null,
  quorum: null,
};

function counts({ voters, expectedVoters, healthyVoters, quorum }: ClusterView) {
  const health = `${healthyVoters}/${voters}`;
  const expected = expectedVoters > voters ? expectedVoters : null;
  return { voters, expectedVoters: expected, healthyVoters, health, quorum };
}

function memberStatus(member: MemberView, isLeader: boolean): ObservedMember {
  const follows = member.learner ? 'Learner' : 'Follower';
  return {
    pod: member.pods[0] ?? null,
    // A member that never started has no name, and some API servers reject an empty string here.
    name: member.name || null,
    id: member.id,
    role: isLeader ? 'Leader' : follows,
    health: member.health,
    lag: member.lag === null ? null : Number(member.lag),
  };
}

/** A `status.members` entry in which everything is unknown. */
export const UNSEEN: ObservedMember = {
  pod: null,
  name: null,
  id: null,
  role: null,
  health: 'Unknown',
  lag: null,
};

function noMembers({ view: { members }, pods }: HeardCluster): readonly ObservedMember[] {
  const known = new Set(members.flatMap((member) => member.pods));
  return pods.filter(({ name }) => !known.has(name)).map(({ name }) => ({ ...UNSEEN, pod: name }));
}

function byPodName(a: ObservedMember, b: ObservedMember): number {
  const nameOf = ({ pod, name }: ObservedMember): string => pod ?? name ?? '';
  return byName(nameOf(a), nameOf(b));
}

function resilient({ view, pods }: HeardCluster): ConditionState {
  if (view.list !== 'agreed') return NOT_KNOWN;
  const weak = weaknessesOf(
    view,
    pods.map(({ name }) => name),
  );
  const [gravestOne] = weak;
  if (gravestOne === undefined) {
    return isTrue('LossTolerated', 'there are enough voters to lose one, and no learner is behind');
  }
  return isFalse(gravestOne.reason, weak.map(({ sentence }) => sentence).join('; '));
}

function reachable(asked: HeardCluster): ConditionState {
  const { list } = asked.view;
  const noList = whyNoList(list);
  if (noList === null) {
    return isTrue('QuorumAnswers', 'a quorum of voters agrees on the member list');
  }
  if (list === 'several') return isFalse('SeveralMemberLists', noList);
  if (asked.pods.length === 0) {
    return isFalse('NoPodSelected', nothingSelected(asked.selector ?? null));
  }
  return isFalse('NoAgreedMemberList', [noList, ...silences(asked)].join('; '));
}

function silences({ pods, answers }: HeardCluster): readonly string[] {
  return pods.flatMap(({ name }) => {
    const answer = answers.get(name);
    return answer === undefined || answer.kind === 'status' ? [] : `${name}: ${answer.cause}`;
  });
}

/** The reason and message of the Healthy condition for each state of the leader. */
const WRONG = {
  confirmed: null,
  leaderless: { reason: 'NoLeader', message: 'voters answer, but none reports a leader' },
  unclear: { reason: 'LeaderUnclear', message: 'no quorum of voters agrees on a leader' },
};

const UNNAMED_CORRUPT_ALARM = {
  reason: 'CorruptAlarm',
  message:
    "etcd has a CORRUPT alarm that names no member: writes are refused, no voter's data may be deleted, and leadership is not handed off",
};

function healthy(view: ClusterView): ConditionState {
  if (view.list !== 'agreed') return NOT_KNOWN;
  const wrong = WRONG[view.leader.kind] ?? (view.corruptUnnamed ? UNNAMED_CORRUPT_ALARM : null);
  const sick = view.members.filter(({ learner, health }) => !learner && health !== 'Healthy');
  const full = outOfSpace(view);
  if (wrong === null && sick.length === 0) {
    const well = 'a leader is confirmed and all voters are healthy';
    return isTrue('AllVotersHealthy', [well, ...full].join('; '));
  }
  const faults = sick.map((member) => `${memberName(member)}: ${member.why}`);
  const message = [...(wrong === null ? [] : [wrong.message]), ...faults, ...full].join('; ');
  return isFalse(wrong?.reason ?? 'NotAllVotersHealthy', message);
}

/** Describes NOSPACE alarms. They block writes but not the quorum, so they don't affect health. */
function outOfSpace({ members, noSpace }: ClusterView): readonly string[] {
  return noSpace.map((id) => {
    const member = members.find((candidate) => candidate.id === id);
    const name = member === undefined ? `member ${id}, which was removed,` : memberName(member);
    return `${name} has a NOSPACE alarm, so that writes are refused`;
  });
}
