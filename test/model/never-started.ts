import { decide } from '../../src/decision/decide.ts';
import { parseMemberId } from '../../src/decision/member-id.ts';
import type { Answer, Situation } from '../../src/decision/situation.ts';
import { buildFactsFromName } from '../../src/kubernetes/members/pod-facts.ts';
import { parsePod } from '../../src/objects/pod.ts';
import { hasNothingEverRun } from '../../src/pods/never-started.ts';
import type { Model, Step } from './explore.ts';

/**
 * A new pod, by default on an emptyDir, in an etcd cluster that has no quorum without it. Its init container and etcd may
 * start at any moment, etcd may stop, and the node may be lost or restart. The kubelet reports at its own pace, so the
 * member may vote before its pod has an address. A review reads the record, reads the pod, asks the members and reads the
 * Node, as steps of their own. The real `decide` gives the verdict.
 */

/** What a review looks at. Each part can be left out, to see what it is there for. */
export interface Parts {
  readonly record: boolean;
  readonly initContainers: boolean;
  readonly lastState: boolean;
  readonly answer: boolean;
  readonly node: boolean;
  /** The leader that the other members name. */
  readonly leader: boolean;
}

export const FULL_DESIGN: Parts = {
  record: true,
  initContainers: true,
  lastState: true,
  answer: true,
  node: true,
  leader: true,
};

export interface Surroundings {
  readonly voters: number;
  /** Just so many other voters run that the pod's member completes the quorum. Otherwise all of them are down. */
  readonly completesQuorum?: true;
  readonly onPvc?: true;
  /** A request may come while a Ready node has not reported a start that nothing else shows either. */
  readonly hiddenStarts?: true;
}

/** `restored`: the init container has run. `stopped`: etcd has run, and waits for another image. */
type Stage = 'new' | 'restored' | 'runs' | 'stopped';

interface Review {
  readonly step: 'reads the pod' | 'asks the member' | 'reads the Node';
  /** The pod had data when the request came. */
  readonly hadData: boolean;
  readonly isRecorded: boolean;
  readonly reported: Stage;
  readonly hasAddress: boolean;
  readonly hasAnswered: boolean;
  /** The quorum depended on the member when the request came, and still does. */
  readonly isNeeded: boolean;
  readonly isLeaderNamed: boolean;
}

export interface State {
  readonly stage: Stage;
  /** What the pod's status shows. */
  readonly reported: Stage;
  /** The status has an IP, which comes with the first report. */
  readonly hasAddress: boolean;
  readonly isNodeReady: boolean;
  readonly isRecorded: boolean;
  readonly review: Review | null;
  readonly verdict: { readonly isAllowed: boolean; readonly isReserved: boolean } | null;
}

const NEXT_STAGES: Readonly<Record<Stage, readonly Stage[]>> = {
  new: ['restored', 'runs'],
  restored: ['runs'],
  runs: ['stopped'],
  stopped: ['runs'],
};

export function neverStarted(parts: Parts, surroundings: Surroundings): Model<State> {
  return {
    start: {
      stage: 'new',
      reported: 'new',
      hasAddress: false,
      isNodeReady: true,
      isRecorded: false,
      review: null,
      verdict: null,
    },
    listSteps: (state) =>
      state.verdict === null ? [...listEvents(state), ...listReviewSteps(state, parts, surroundings)] : [],
    key: (state) => JSON.stringify(state),
    findViolation({ verdict, review }) {
      if (verdict?.isAllowed !== true) return null;
      if (review?.isNeeded) return 'a voter that the quorum needs is deleted';
      if (review?.hadData && !surroundings.onPvc) return 'a pod is deleted with its data';
      return verdict.isReserved ? null : 'a pod that may start is not reserved';
    },
  };
}

function answers({ stage, isNodeReady, hasAddress }: State): boolean {
  return stage === 'runs' && isNodeReady && hasAddress;
}

function votesWithOthers({ stage }: State, { completesQuorum }: Surroundings): boolean {
  return stage === 'runs' && completesQuorum === true;
}

function listEvents(state: State): readonly Step<State>[] {
  const { stage, isNodeReady, isRecorded, review } = state;
  const afterChange = review && { ...review, isNeeded: false };
  const events: readonly (readonly [isPossible: boolean, label: string, change: Partial<State>])[] = [
    ...NEXT_STAGES[stage].map((next) => [true, `the pod: ${next}`, { stage: next, review: afterChange }] as const),
    [isNodeReady, 'the kubelet reports', { reported: stage, hasAddress: true }],
    [answers(state), 'the pod is recorded', { isRecorded: true }],
    [isNodeReady, 'the node is lost', { isNodeReady: false }],
    // A return during a review would hide a start as a late report does.
    [review === null, 'the node returns', { isNodeReady: true }],
    [isRecorded && review === null, 'the node restarts, and forgets', { stage: 'stopped', reported: 'new' }],
  ];
  return events.flatMap(([isPossible, label, change]) => (isPossible ? { label, next: { ...state, ...change } } : []));
}

function listReviewSteps(state: State, parts: Parts, surroundings: Surroundings): readonly Step<State>[] {
  const { review, stage, reported, isRecorded, hasAddress } = state;
  if (review !== null)
    return [{ label: `the review ${review.step}`, next: advance(state, review, parts, surroundings) }];
  const isNeeded = votesWithOthers(state, surroundings);
  if (isStartHidden(state) && !isNeeded && !surroundings.hiddenStarts) return [];
  const begun = { step: 'reads the pod', hadData: stage !== 'new', isRecorded, reported, hasAddress } as const;
  // Members that run at the request answer in time. Otherwise the start would be hidden too.
  const next = { ...state, review: { ...begun, hasAnswered: answers(state), isNeeded, isLeaderNamed: isNeeded } };
  return [{ label: 'the review reads the record', next }];
}

function isStartHidden(state: State): boolean {
  const isUnreported = state.stage !== 'new' && state.reported === 'new';
  return isUnreported && state.isNodeReady && !state.isRecorded && !answers(state);
}

function advance(state: State, review: Review, parts: Parts, surroundings: Surroundings): State {
  if (review.step === 'reads the pod')
    return {
      ...state,
      review: { ...review, step: 'asks the member', reported: state.reported, hasAddress: state.hasAddress },
    };
  if (review.step === 'asks the member')
    return {
      ...state,
      review: {
        ...review,
        step: 'reads the Node',
        hasAnswered: review.hasAnswered || (review.hasAddress && answers(state)),
        isLeaderNamed: review.isLeaderNamed || votesWithOthers(state, surroundings),
      },
    };
  const decision = decide(buildSituation(review, state.isNodeReady || !parts.node, parts, surroundings));
  const isAllowed = decision.kind === 'allow';
  return {
    ...state,
    verdict: { isAllowed, isReserved: isAllowed && decision.reserve !== 'no' },
  };
}

const WAITING = { state: { waiting: { reason: 'ImagePullBackOff' } } };
const ENDED = { terminated: { exitCode: 0 } };

/** The pod has an init container only if that has run. */
function buildPod(reported: Stage, { initContainers, lastState }: Parts) {
  const etcd = {
    new: WAITING,
    restored: WAITING,
    runs: { state: { running: {} } },
    stopped: { ...WAITING, ...(lastState && { lastState: ENDED }) },
  }[reported];
  const initContainerStatuses = reported === 'restored' && initContainers ? [{ name: 'restore', state: ENDED }] : [];
  const status = { phase: 'Pending', containerStatuses: [{ name: 'etcd', ...etcd }], initContainerStatuses };
  return parsePod({ spec: { containers: [{ name: 'etcd' }] }, status });
}

function buildAnswers(review: Review, parts: Parts, { voters, completesQuorum }: Surroundings): Map<string, Answer> {
  const memberList = listMembers(voters);
  const running = memberList.slice(
    review.hasAnswered && parts.answer ? 0 : 1,
    completesQuorum ? Math.floor(voters / 2) + 1 : 1,
  );
  const indexes = { term: 2n, raftIndex: 10n, appliedIndex: 10n, corrupt: [], noSpace: [] };
  const hasLeader = voters === 1 || (review.isLeaderNamed && parts.leader);
  const leader = hasLeader ? parseMemberId(voters === 1 ? 'a0' : 'a1') : null;
  return new Map(
    running.map(({ id, name }) => [name, { kind: 'status', id, clusterId: 'c1', memberList, leader, ...indexes }]),
  );
}

function listMembers(voters: number) {
  return Array.from({ length: voters }, (_, ordinal) => {
    const name = `etcd-${ordinal}`;
    return { id: parseMemberId(`a${ordinal}`), name, learner: false, clientAddresses: [], hosts: [] };
  });
}

function buildSituation(review: Review, isNodeReady: boolean, parts: Parts, surroundings: Surroundings): Situation {
  const { voters, onPvc } = surroundings;
  const dataRecord = { member: parseMemberId('a0'), clusterId: 'c1', raftIndex: 10n };
  const policy = { leader: 'Deny', handOff: [], quorum: 'Enforce', unknown: 'Deny', maxRaftLag: 1000 } as const;
  return {
    nowMs: 0,
    request: { operation: 'delete', dryRun: false, user: { name: 'jane', groups: [] }, preconditionUid: null },
    target: {
      ...buildFactsFromName('default', 'etcd-0'),
      data: onPvc ? { kind: 'retained' } : { kind: 'lost', where: 'on an emptyDir' },
      usesOnlyEmptyDirs: !onPvc,
      hasNothingEverRun: hasNothingEverRun(buildPod(review.reported, parts)),
      onLostNode: !isNodeReady,
      downCause: isNodeReady && review.reported !== 'runs' ? 'ContainersEnded' : null,
    },
    guards: [{ namespace: 'default', name: 'etcd', policy, access: { kind: 'client' } }],
    pods: listMembers(voters).map(({ name }) => ({
      name,
      address: name !== 'etcd-0' || review.hasAddress ? `${name}:2379` : null,
      hosts: [],
      terminating: false,
      cordoned: false,
      ...(name === 'etcd-0' && review.isRecorded && parts.record && { dataRecord }),
    })),
    reservations: [],
    answers: buildAnswers(review, parts, surroundings),
    proof: null,
    handOff: { kind: 'not-attempted' },
    obstacle: null,
  };
}
