import { buildClusterView } from '../../../src/decision/cluster-view.ts';
import { parseMemberId, type MemberId } from '../../../src/decision/member-id.ts';
import type { Answer, Policy, Reason } from '../../../src/decision/situation.ts';
import { buildClusterStatus } from '../../../src/status/cluster-status.ts';
import { buildGuardingCondition } from '../../../src/status/accepted-condition.ts';
import type { BriefVerdict, Observation, PodVerdict } from '../../../src/status/observation.ts';
import type { DecisionRecord } from '../../../src/webhook/admission/events.ts';

/** What tests vary in an observation. Members are named by their number, and the first leads. */
export interface ObservationOptions {
  readonly namespace?: string;
  readonly name?: string;
  readonly voters?: number;
  readonly expectedVoters?: number;
  readonly learners?: number;
  /** Before the number of each pod. */
  readonly prefix?: string;
  readonly silent?: readonly number[];
  readonly lag?: Readonly<Record<number, number>>;
  readonly terminating?: readonly number[];
  readonly reserved?: readonly number[];
  readonly leaderless?: boolean;
  readonly fault?: string;
  readonly unasked?: string;
  readonly message?: string;
  readonly verdicts?: readonly (readonly [PodVerdict['decision'], Reason])[];
  readonly policy?: Partial<Policy>;
  /** Its pods are on node-0, node-1 and so on. */
  readonly nodes?: boolean;
  readonly drain?: Partial<BriefVerdict>;
}

const POLICY: Policy = {
  leader: 'Deny',
  handOff: ['Evictions'],
  quorum: 'Enforce',
  unknown: 'Deny',
  maxRaftLag: 1_000,
};

const DEFAULTS = {
  namespace: 'default',
  name: 'etcd',
  voters: 3,
  learners: 0,
  prefix: 'etcd-',
  silent: [],
  lag: {},
  terminating: [],
  reserved: [],
  leaderless: false,
  verdicts: [],
} satisfies ObservationOptions;

type Given = ObservationOptions & Required<Pick<ObservationOptions, keyof typeof DEFAULTS>>;

/** Builds an observation of a cluster in which all members answer, except those named as silent. */
export function buildObservation(options: ObservationOptions = {}): Observation {
  const given: Given = { ...DEFAULTS, ...options };
  const { namespace, name, terminating, fault = null, unasked } = given;
  const pods = listNames(given).map((pod, number) => ({
    name: pod,
    address: `10.0.0.${number}:2379`,
    hosts: [pod],
    terminating: terminating.includes(number),
    cordoned: false,
  }));
  const answers = buildAnswers(given);
  const reservations = given.reserved.map((number) => ({
    pod: `${given.prefix}${number}`,
    isForTarget: false,
    ageMs: 7_000,
    reason: 'Spared' as const,
    handOffTo: null,
  }));
  const guard = { namespace, name, policy: { ...POLICY, ...given.policy }, access: { kind: 'client' } as const };
  const { expectedVoters: voters } = given;
  const expecting = { ...guard, ...(voters !== undefined && { voters }) };
  const view = buildClusterView({ guard: expecting, pods, reservations }, answers);
  return {
    guard,
    object: {
      metadata: { namespace, name },
      spec: {
        selector: { matchLabels: { app: 'etcd' } },
        members: { port: 2379, auth: { secretName: 'root-password' } },
      },
    },
    accepted: buildGuardingCondition(pods.length),
    failure: fault,
    protectionGap: unasked === undefined ? null : { reason: 'NamespaceNotLabelled', message: unasked },
    status: buildClusterStatus(
      fault === null ? { view, pods, answers } : { failure: fault },
      buildGuardingCondition(pods.length),
      NOW,
    ),
    view: fault === null ? view : null,
    answers,
    pods: pods.map((pod, number) => buildPodVerdict(pod.name, number, given)),
  };
}

const NOW = '2026-01-15T12:00:00.000Z';

function listNames({ voters, learners, prefix }: Given): readonly string[] {
  return Array.from({ length: voters + learners }, (_, number) => `${prefix}${number}`);
}

function getId(number: number): MemberId {
  return parseMemberId(`a${number}`);
}

function buildAnswers(given: Given): ReadonlyMap<string, Answer> {
  const memberList = listNames(given).map((name, number) => ({
    id: getId(number),
    name,
    learner: number >= given.voters,
    clientAddresses: [],
    hosts: [name],
  }));
  return new Map(
    memberList.map(({ id, name }, number): [string, Answer] => {
      if (given.silent.includes(number)) return [name, { kind: 'silent', cause: { kind: 'ConnectionRefused' } }];
      return [
        name,
        {
          kind: 'status',
          id,
          clusterId: 'c1',
          memberList,
          leader: given.leaderless ? null : getId(0),
          term: 7n,
          raftIndex: 9_000n,
          appliedIndex: 9_000n - BigInt(given.lag[number] ?? 0),
          corrupt: [],
          noSpace: [],
        },
      ];
    }),
  );
}

function buildPodVerdict(pod: string, number: number, given: Given): PodVerdict {
  const [decision, reason] = given.verdicts[number] ?? getDefaultDecision(number);
  const message = given.message ?? `${pod}: ${reason}.`;
  return {
    pod,
    node: given.nodes ? `node-${number}` : null,
    drain: { decision: 'allow', reason: 'Spared', message, ...given.drain },
    decision,
    reason,
    message,
    terminating: given.terminating.includes(number),
    reserved: given.reserved.includes(number),
    conclusive: true,
  };
}

function getDefaultDecision(number: number): readonly [PodVerdict['decision'], Reason] {
  return number === 0 ? ['deny', 'LeaderProtected'] : ['allow', 'Spared'];
}

/** A refused DELETE of this pod. */
export function decisionRecord(pod: string): DecisionRecord {
  return {
    operation: 'delete',
    namespace: 'default',
    pod,
    guard: { namespace: 'default', name: 'etcd' },
    decision: 'deny',
    reason: 'LeaderProtected',
    message: 'no',
    dryRun: false,
  };
}
