import { decide } from '../../src/decision/decide.ts';
import { parseMemberId } from '../../src/decision/member-id.ts';
import type { Answer, DataRetention, Policy, ProofAnswer, Situation } from '../../src/decision/situation.ts';
import { buildFactsFromName } from '../../src/kubernetes/members/pod-facts.ts';
import type { Model } from './explore.ts';

/**
 * etcd-0 is a cluster of one. etcd-1 and etcd-2 have bootstrapped another cluster, which lists all three, or a cluster
 * each. Each pod may stop responding, lose its node, be deleted and come back at any time. The real `decide` reviews
 * the deletions.
 */

export interface Setup {
  readonly quorum: Policy['quorum'];
  readonly data: DataRetention;
  readonly writesOnlyToClaims?: true;
  /** Each pod is a cluster of one. */
  readonly areAllAlone?: true;
  readonly areStandIns?: true;
  /** The pods whose verdicts are checked. Defaults to those that respond. */
  readonly targets?: PodState;
}

const POD_STATES = ['responds', 'unreachable', 'onLostNode', 'gone'] as const;
type PodState = (typeof POD_STATES)[number];
export type State = readonly PodState[];

const getName = (ordinal: number) => `etcd-${ordinal}`;

function buildMember(cluster: string, ordinal: number) {
  const name = getName(ordinal);
  const id = parseMemberId(`${cluster}${ordinal}`);
  return { id, name, learner: false, clientAddresses: [`${name}:2379`], hosts: [name] };
}

function buildAnswer(state: State, ordinal: number, { areAllAlone }: Setup): Answer {
  if (state[ordinal] !== 'responds') return { kind: 'silent', cause: { kind: 'NoRoute' } };
  const isAlone = ordinal === 0 || areAllAlone === true;
  const [clusterId, ordinals, leader] = isAlone ? [`a${ordinal}`, [ordinal], ordinal] : ['b', [0, 1, 2], 1];
  const hasLeader = isAlone || (state[1] === 'responds' && state[2] === 'responds');
  return {
    kind: 'status',
    id: buildMember(clusterId, ordinal).id,
    clusterId,
    memberList: ordinals.map((one) => buildMember(clusterId, one)),
    leader: hasLeader ? buildMember(clusterId, leader).id : null,
    term: 2n,
    raftIndex: 10n,
    appliedIndex: 10n,
    corrupt: [],
    noSpace: [],
  };
}

function toProof(answer: Answer): ProofAnswer {
  const statusAfterRead = answer.kind === 'status' ? answer : null;
  return { served: statusAfterRead !== null && statusAfterRead.leader !== null, statusAfterRead, cause: null };
}

/** Returns the reason for which the pod may be deleted, or null if it may not. */
function findAllowReason(state: State, target: number, setup: Setup): string | null {
  const { quorum, data, areStandIns, writesOnlyToClaims = false } = setup;
  const ordinals = [...state.keys()].filter((ordinal) => state[ordinal] !== 'gone');
  const answers = new Map(ordinals.map((ordinal) => [getName(ordinal), buildAnswer(state, ordinal, setup)]));
  const policy = { leader: 'Deny', handOff: [], quorum, unknown: 'Deny', maxRaftLag: 1000 } as const;
  const situation: Situation = {
    nowMs: 0,
    request: { operation: 'delete', dryRun: false, user: { name: 'jane', groups: [] }, preconditionUid: null },
    target: {
      ...buildFactsFromName('default', getName(target)),
      data,
      writesOnlyToClaims,
      onLostNode: state[target] === 'onLostNode',
    },
    guards: [
      {
        namespace: 'default',
        name: 'etcd',
        policy,
        access: { kind: 'client' },
        ...(areStandIns && { membersRunOnNodes: true }),
      },
    ],
    pods: ordinals
      .map(getName)
      .map((name) => ({ name, address: `${name}:2379`, hosts: [name], terminating: false, cordoned: false })),
    reservations: [],
    answers,
    proof: new Map([...answers].map(([pod, answer]) => [pod, toProof(answer)])),
    handOff: { kind: 'not-attempted' },
    obstacle: null,
  };
  const decision = decide(situation);
  return decision.kind === 'allow' ? decision.reason : null;
}

/** `isWrong` is asked about each pod of `setup.targets`, in each state. */
export function severalClusters(setup: Setup, isWrong: (reason: string | null, state: State) => boolean): Model<State> {
  return {
    start: ['responds', 'responds', 'responds'],
    listSteps: (state) =>
      [...state.keys()].flatMap((ordinal) =>
        POD_STATES.map((next) => ({
          label: `${getName(ordinal)}: ${next}`,
          next: state.with(ordinal, next),
        })),
      ),
    key: (state) => state.join(),
    findViolation(state) {
      const targets = [...state.keys()].filter((ordinal) => state[ordinal] === (setup.targets ?? 'responds'));
      const wrong = targets.find((ordinal) => isWrong(findAllowReason(state, ordinal, setup), state));
      return wrong === undefined ? null : `wrong verdict for ${getName(wrong)}`;
    },
  };
}
