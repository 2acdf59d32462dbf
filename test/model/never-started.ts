import { decide } from '../../src/decision/decide.ts';
import { parseMemberId } from '../../src/decision/member-id.ts';
import type { Answer, Situation } from '../../src/decision/situation.ts';
import { buildFactsFromName } from '../../src/kubernetes/members/pod-facts.ts';
import { parsePod } from '../../src/objects/pod.ts';
import { hasNothingEverRun } from '../../src/pods/never-started.ts';
import type { Model, Step } from './explore.ts';

/**
 * A new pod on an emptyDir, in an etcd cluster whose other members are down. Its init container and etcd may start at any
 * moment, etcd may stop, and the node may be lost or restart. The kubelet reports at its own pace. A review reads the
 * record, reads the pod, asks the member and reads the Node, as steps of their own. The real `decide` gives the verdict.
 */

/** What a review looks at. Each part can be left out, to see what it is there for. */
export interface Parts {
  readonly record: boolean;
  readonly initContainers: boolean;
  readonly lastState: boolean;
  readonly answer: boolean;
  readonly node: boolean;
}

export const FULL_DESIGN: Parts = { record: true, initContainers: true, lastState: true, answer: true, node: true };

export interface Surroundings {
  readonly voters: number;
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
  readonly hasAnswered: boolean;
}

export interface State {
  readonly stage: Stage;
  /** What the pod's status shows. */
  readonly reported: Stage;
  readonly isNodeReady: boolean;
  readonly isRecorded: boolean;
  readonly review: Review | null;
  readonly verdict: { readonly isAllowed: boolean; readonly isReserved: boolean; readonly hadData: boolean } | null;
}

const NEXT_STAGES: Readonly<Record<Stage, readonly Stage[]>> = {
  new: ['restored', 'runs'],
  restored: ['runs'],
  runs: ['stopped'],
  stopped: ['runs'],
};

export function neverStarted(parts: Parts, surroundings: Surroundings): Model<State> {
  return {
    start: { stage: 'new', reported: 'new', isNodeReady: true, isRecorded: false, review: null, verdict: null },
    listSteps: (state) =>
      state.verdict === null ? [...listEvents(state), ...listReviewSteps(state, parts, surroundings)] : [],
    key: (state) => JSON.stringify(state),
    findViolation({ verdict }) {
      if (verdict?.isAllowed !== true) return null;
      if (verdict.hadData) return 'a pod is deleted with its data';
      return verdict.isReserved ? null : 'a pod that may start is not reserved';
    },
  };
}

function answers({ stage, isNodeReady }: State): boolean {
  return stage === 'runs' && isNodeReady;
}

function listEvents(state: State): readonly Step<State>[] {
  const { stage, isNodeReady, isRecorded, review } = state;
  const events: readonly (readonly [isPossible: boolean, label: string, change: Partial<State>])[] = [
    ...NEXT_STAGES[stage].map((next) => [true, `the pod: ${next}`, { stage: next }] as const),
    [isNodeReady, 'the kubelet reports', { reported: stage }],
    [answers(state), 'the pod is recorded', { isRecorded: true }],
    [isNodeReady, 'the node is lost', { isNodeReady: false }],
    // A return during a review would hide a start as a late report does.
    [review === null, 'the node returns', { isNodeReady: true }],
    [isRecorded && review === null, 'the node restarts, and forgets', { stage: 'stopped', reported: 'new' }],
  ];
  return events.flatMap(([isPossible, label, change]) => (isPossible ? { label, next: { ...state, ...change } } : []));
}

function listReviewSteps(state: State, parts: Parts, surroundings: Surroundings): readonly Step<State>[] {
  const { review, stage, reported, isRecorded } = state;
  if (review !== null)
    return [{ label: `the review ${review.step}`, next: advance(state, review, parts, surroundings) }];
  if (isStartHidden(state) && !surroundings.hiddenStarts) return [];
  const begun: Review = { step: 'reads the pod', hadData: stage !== 'new', isRecorded, reported, hasAnswered: false };
  // A member that runs at the request answers in time. Otherwise its start would be hidden too.
  const next = { ...state, review: { ...begun, hasAnswered: answers(state) } };
  return [{ label: 'the review reads the record', next }];
}

function isStartHidden(state: State): boolean {
  const isUnreported = state.stage !== 'new' && state.reported === 'new';
  return isUnreported && state.isNodeReady && !state.isRecorded && !answers(state);
}

function advance(state: State, review: Review, parts: Parts, { voters }: Surroundings): State {
  if (review.step === 'reads the pod')
    return { ...state, review: { ...review, step: 'asks the member', reported: state.reported } };
  if (review.step === 'asks the member')
    return {
      ...state,
      review: { ...review, step: 'reads the Node', hasAnswered: review.hasAnswered || answers(state) },
    };
  const decision = decide(buildSituation(review, state.isNodeReady || !parts.node, parts, voters));
  const isAllowed = decision.kind === 'allow';
  return {
    ...state,
    verdict: { isAllowed, isReserved: isAllowed && decision.reserve !== 'no', hadData: review.hadData },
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

function buildSituation(review: Review, isNodeReady: boolean, parts: Parts, voters: number): Situation {
  const members = Array.from({ length: voters }, (_, ordinal) => {
    const name = `etcd-${ordinal}`;
    return { id: parseMemberId(`a${ordinal}`), name, learner: false, clientAddresses: [], hosts: [] };
  });
  const id = parseMemberId('a0');
  const dataRecord = { member: id, clusterId: 'c1', raftIndex: 10n };
  const indexes = { term: 2n, raftIndex: 10n, appliedIndex: 10n, corrupt: [], noSpace: [] };
  const leader = voters === 1 ? id : null;
  const answer: Answer =
    review.hasAnswered && parts.answer
      ? { kind: 'status', id, clusterId: 'c1', memberList: members, leader, ...indexes }
      : { kind: 'silent', cause: { kind: 'NoRoute' } };
  const policy = { leader: 'Deny', handOff: [], quorum: 'Enforce', unknown: 'Deny', maxRaftLag: 1000 } as const;
  return {
    nowMs: 0,
    request: { operation: 'delete', dryRun: false, user: { name: 'jane', groups: [] }, preconditionUid: null },
    target: {
      ...buildFactsFromName('default', 'etcd-0'),
      data: { kind: 'lost', where: 'on an emptyDir' },
      usesOnlyEmptyDirs: true,
      hasNothingEverRun: hasNothingEverRun(buildPod(review.reported, parts)),
      onLostNode: !isNodeReady,
      downCause: isNodeReady && review.reported !== 'runs' ? 'ContainersEnded' : null,
    },
    guards: [{ namespace: 'default', name: 'etcd', policy }],
    pods: members.map(({ name }) => ({
      name,
      address: null,
      hosts: [],
      terminating: false,
      cordoned: false,
      ...(name === 'etcd-0' && review.isRecorded && parts.record && { dataRecord }),
    })),
    reservations: [],
    answers: new Map([['etcd-0', answer]]),
    proof: null,
    handOff: { kind: 'not-attempted' },
    obstacle: null,
  };
}
