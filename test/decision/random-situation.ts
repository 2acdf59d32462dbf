import * as fc from 'fast-check';
import { parseMemberId, UNNAMED_LEADER, type MemberId } from '../../src/decision/member-id.ts';
import {
  NO_CLUSTER_ID,
  type Answer,
  type Caller,
  type ListedMember,
  type OperatorCheck,
  type PodFacts,
  type ProofAnswer,
  type Reservation,
  type Situation,
} from '../../src/decision/situation.ts';
import { BY_METRICS } from '../fakes/access.ts';

/** Now, in every random situation. */
export const NOW_MS = Date.UTC(2026, 0, 15, 12);

/** What one pod of a random cluster is like; mostly sound, with faults thrown in. */
interface PodSketch {
  readonly answer: 'status' | 'silent' | 'error';
  readonly names: 'leader' | 'nobody' | 'itself' | 'next';
  readonly list: 'agreed' | 'other' | 'absent' | 'itself';
  readonly foreign: boolean;
  readonly twin: boolean;
  readonly lag: number;
  readonly corrupt: boolean;
  readonly terminating: boolean;
  readonly cordoned: boolean;
  readonly outdated: boolean;
  readonly createdAtMs: number;
  readonly pending: boolean;
  readonly losing: boolean;
  readonly readiness: 'ready' | 'unready' | 'unknown';
  /** Negative if the clock of its node is ahead. */
  readonly readyForMs: number;
  readonly ahead: boolean;
  readonly record: 'none' | 'older' | 'same' | 'newer' | 'otherCluster';
  readonly hasCorruptAlarmWithoutMember: boolean;
  readonly reserved: boolean;
  readonly address: 'own' | 'next' | 'none';
  readonly hosts: 'own' | 'shared' | 'none';
  readonly named: 'own' | 'next' | 'unnamed';
  readonly proof: 'good' | 'unserved' | 'noAfter' | 'leader' | 'target' | 'id' | 'cluster' | 'absent';
}

/** A random cluster with a request; `answers` and `proof` are what asking would bring. */
export interface Scene {
  readonly situation: Situation;
  readonly answers: ReadonlyMap<string, Answer>;
  readonly proof: ReadonlyMap<string, ProofAnswer>;
}

function weighted<T>(...choices: readonly (readonly [number, T])[]): fc.Arbitrary<T> {
  return fc.oneof(...choices.map(([weight, value]) => ({ weight, arbitrary: fc.constant(value) })));
}

function oneIn(n: number): fc.Arbitrary<boolean> {
  return weighted([n - 1, false], [1, true]);
}

const podSketch: fc.Arbitrary<PodSketch> = fc.record({
  answer: weighted([24, 'status'], [3, 'silent'], [1, 'error']),
  names: weighted([45, 'leader'], [1, 'nobody'], [1, 'itself'], [1, 'next']),
  list: weighted([45, 'agreed'], [1, 'other'], [1, 'absent']),
  foreign: oneIn(40),
  twin: oneIn(40),
  lag: weighted([14, 0], [2, 7], [1, 999], [1, 1000], [1, 50_000]),
  corrupt: oneIn(30),
  terminating: oneIn(25),
  cordoned: oneIn(6),
  outdated: oneIn(3),
  createdAtMs: fc.nat(2),
  pending: oneIn(8),
  losing: oneIn(25),
  readiness: weighted([2, 'ready'], [1, 'unready'], [5, 'unknown']),
  readyForMs: fc.constantFrom(900_000, 100_000, 60_001, 60_000, 0, -1),
  ahead: oneIn(20),
  record: weighted([4, 'none'], [4, 'older'], [2, 'same'], [1, 'newer'], [1, 'otherCluster']),
  hasCorruptAlarmWithoutMember: oneIn(80),
  reserved: oneIn(25),
  address: weighted([10, 'own'], [1, 'next'], [2, 'none']),
  hosts: weighted([10, 'own'], [1, 'shared'], [2, 'none']),
  named: weighted([10, 'own'], [1, 'next'], [2, 'unnamed']),
  proof: weighted(
    [24, 'good'],
    [1, 'unserved'],
    [1, 'noAfter'],
    [1, 'leader'],
    [1, 'target'],
    [1, 'id'],
    [1, 'cluster'],
    [1, 'absent'],
  ),
});

function toServiceAccount(account: string): Caller {
  return { name: `system:serviceaccount:${account}`, groups: ['system:serviceaccounts'] };
}

const OWNER = { group: 'etcd.example.com', kind: 'EtcdMember', name: 'kv' };

const operatorChecks = weighted<OperatorCheck | null>(
  [4, null],
  [3, { owner: OWNER, kind: 'operator' }],
  [1, { owner: OWNER, kind: 'administrator' }],
  [1, { owner: OWNER, kind: 'failed', cause: 'no answer in time' }],
);

const CALLERS: readonly Caller[] = [
  { name: 'alice', groups: ['ops', 'system:authenticated'] },
  ...[
    'statefulset-controller',
    'node-controller',
    'replicaset-controller',
    'kube-scheduler',
    'generic-garbage-collector',
    'pod-garbage-collector',
    'namespace-controller',
  ].map((account) => toServiceAccount(`kube-system:${account}`)),
  ...['kv:operator', 'kube-system:karpenter', 'argocd:controller'].map(toServiceAccount),
  { name: 'system:kube-controller-manager', groups: [] },
  { name: 'system:kube-scheduler', groups: [] },
];

const requestSketch = fc
  .record({
    operation: fc.constantFrom('delete' as const, 'eviction' as const),
    dryRun: oneIn(8),
    user: fc.constantFrom(...CALLERS),
    preconditionUid: weighted([40, null], [1, 'uid'], [1, 'another']),
    isRestart: oneIn(8),
  })
  .map(({ isRestart, ...request }) => ({
    ...request,
    ...(isRestart && { restart: true as const }),
  }));

const policySketch = fc.record({
  leader: weighted([4, 'Deny' as const], [1, 'HandOff' as const]),
  handOff: fc.constantFrom(
    ['Evictions', 'Controllers'],
    [],
    ['alice'],
    ['group:ops'],
    ['group:system:serviceaccounts'],
  ),
  exempt: weighted([30, []], [1, ['alice']], [1, ['group:ops', 'bob']]),
  quorum: weighted([3, 'Enforce' as const], [1, 'Warn' as const]),
  unknown: weighted([3, 'Deny' as const], [1, 'Allow' as const], [1, 'AllowUntilSeen' as const]),
  shutdown: weighted([4, undefined], [1, 'Deny' as const], [1, 'Allow' as const]),
  deletionProtection: fc.constantFrom(undefined, true, false),
  maxRaftLag: fc.constant(1000),
});

const targetSketch = fc.record({
  terminating: oneIn(40),
  mirror: oneIn(60),
  unscheduled: oneIn(60),
  finished: oneIn(25),
  breakGlass: weighted(
    [40, null],
    [1, { reason: 'disk is lost', until: null }],
    [1, { reason: '  ', until: null }],
    [1, { reason: 'ok', until: '2026-01-15T12:00:01Z' }],
    [1, { reason: 'ok', until: '2026-01-15T12:00:00Z' }],
    [1, { reason: 'ok', until: 'tomorrow' }],
    [1, { reason: null, until: '2026-01-15T12:00:01Z' }],
  ),
  downCause: weighted([14, null], [1, 'ContainersEnded' as const], [1, 'NodeOutOfService' as const]),
  keepsMounts: fc.boolean(),
  writesOnlyToClaims: fc.boolean(),
  data: weighted(
    [4, { kind: 'retained' as const }],
    [1, { kind: 'retained' as const, onHostPath: true as const }],
    [1, { kind: 'lost' as const, where: 'on an emptyDir' }],
    [1, { kind: 'lost' as const, where: 'on PVC data', viaClaimDeletion: true as const }],
    [1, { kind: 'unknown' as const, why: 'its pod does not tell' }],
    [1, { kind: 'unknown' as const, why: 'it is on PVC data', viaClaimDeletion: true as const }],
  ),
  hasEtcdLabel: fc.boolean(),
  hasSign: weighted([4, true], [1, false]),
});

/** An arbitrary cluster, and a request for one of its pods. */
function sceneSketches(voters: fc.Arbitrary<number>): fc.Arbitrary<SceneSketch> {
  return fc.record({
    voters,
    learners: weighted([8, 0], [2, 1]),
    extraPods: weighted([12, 0], [1, 1]),
    missingPods: weighted([12, 0], [1, 1]),
    guards: weighted([1, 0], [40, 1], [1, 2]),
    suspended: weighted([60, 0], [1, 1], [1, 2]),
    leader: fc.nat(6),
    mood: weighted([12, 'usual'], [1, 'leaderless'], [1, 'mostlySilent']),
    target: fc.nat(8),
    request: requestSketch,
    policy: policySketch,
    expected: weighted([6, null], [1, 3], [1, 5], [1, 7]),
    standIns: oneIn(4),
    neverSawQuorum: oneIn(4),
    hadOneVoter: fc.boolean(),
    shutDown: oneIn(12),
    shutdown: fc.constantFrom('deleted', 'scaledToZero', 'recreated'),
    onLostNode: oneIn(6),
    operatorCheck: operatorChecks,
    facts: targetSketch,
    pods: fc.array(podSketch, { minLength: 9, maxLength: 9 }),
    own: weighted([12, null], [1, 5_000], [1, 59_999], [1, 60_001], [1, 100_000]),
    ownReason: fc.constantFrom('Spared' as const, 'NothingToLose' as const, 'KnownDown' as const),
    handOffTo: weighted([10, null], [1, 0], [1, 1]),
    handOff: weighted([10, 'none'], [1, 'moved'], [1, 'failed']),
    obstacle: weighted([12, null], [1, 'OutOfTime'], [1, 'LedgerUnavailable'], [1, 'ReadFailed'], [1, 'Misconfigured']),
  });
}

export const scenes = sceneSketches(weighted([1, 1], [2, 2], [8, 3], [2, 4], [4, 5], [1, 7])).map(buildScene);

/** Clusters of one voter, or of two that may have one pod. Few of `scenes` are that small. */
export const smallScenes = sceneSketches(weighted([3, 1], [1, 2])).map(buildScene);

/** Small clusters on emptyDirs under `quorum: Warn`. Some requests name the pod's uid, and some guards are from files. */
export const dataInPodScenes = fc
  .tuple(sceneSketches(weighted([3, 1], [2, 2], [1, 3])), fc.boolean(), oneIn(3), oneIn(5))
  .map(([sketch, namesUid, lacksPolicy, isFromFile]): Scene => {
    const { situation, ...scene } = buildScene({
      ...sketch,
      request: {
        ...sketch.request,
        preconditionUid: namesUid ? 'uid' : null,
        ...(!lacksPolicy && { hasPropagationPolicy: true }),
      },
      policy: { ...sketch.policy, quorum: 'Warn' },
      facts: { ...sketch.facts, data: { kind: 'lost', where: 'on an emptyDir' } },
    });
    const guards = situation.guards.map((guard) => ({
      ...guard,
      ...(isFromFile && { podsFrom: 'addresses' as const }),
    }));
    return { ...scene, situation: { ...situation, guards } };
  });

/** All PVCs have a deleted owner, and deletion protection keeps most. The target is often silent on a lost node. */
export const deletedOwnerScenes = fc
  .tuple(sceneSketches(weighted([3, 3], [1, 5])), oneIn(4), oneIn(4))
  .map(([sketch, isNodeReady, mayAnswer]): Scene => {
    const { situation, answers, proof } = buildScene({ ...sketch, target: 1, onLostNode: !isNodeReady });
    const pods = situation.pods.map((one) => ({
      ...one,
      ...(one.dataAtRisk === undefined && { dataAtRisk: 'on PVC data', isKeptFromCollector: true as const }),
    }));
    const silenced = new Map(answers).set(podName(1), { kind: 'silent', cause: { kind: 'NoRoute' } });
    return { situation: { ...situation, pods }, answers: mayAnswer ? answers : silenced, proof };
  });

/** The target and most other pods are silent on a lost node, and many pods serve no read. */
export const lostNodeScenes = sceneSketches(weighted([3, 3], [1, 5])).map((sketch) =>
  buildScene({
    ...sketch,
    mood: 'mostlySilent',
    target: 1,
    onLostNode: true,
    pods: sketch.pods.map((one) => ({
      ...one,
      ...(one.outdated && { proof: 'unserved' }),
      ...(one.createdAtMs === 0 && { names: 'nobody' }),
    })),
  }),
);

const startFacts = fc.record({
  hasNothingEverRun: weighted([3, true], [1, false]),
  usesOnlyEmptyDirs: weighted([3, true], [1, false]),
});

/** The target is often down on an emptyDir, in a cluster of any size that often has no quorum. */
export const neverStartedScenes = fc
  .tuple(sceneSketches(weighted([2, 1], [1, 2], [3, 3], [1, 5])), oneIn(4), oneIn(4), oneIn(4), startFacts)
  .map(([sketch, keepsCause, keepsData, keepsMood, start]) =>
    buildScene({
      ...sketch,
      facts: {
        ...sketch.facts,
        ...start,
        ...(!keepsCause && { downCause: 'ContainersEnded' }),
        ...(!keepsData && { data: { kind: 'lost', where: 'on an emptyDir' } }),
      },
      pods: sketch.pods.map((one) => (keepsMood || one.cordoned ? one : { ...one, answer: 'silent' })),
    }),
  );

/** Most pods list only themselves, and most of those lead. */
export const founderScenes = sceneSketches(weighted([1, 2], [3, 3])).map((sketch) =>
  buildScene({
    ...sketch,
    pods: sketch.pods.map((one) =>
      one.outdated ? one : { ...one, list: 'itself', names: one.cordoned ? 'nobody' : 'itself' },
    ),
  }),
);

/** The node of the target is lost, and each other pod leads a cluster of its own. */
export const strandedFounderScenes = sceneSketches(weighted([1, 3])).map((sketch) =>
  buildScene({
    ...sketch,
    target: 0,
    onLostNode: true,
    pods: sketch.pods.map((one, index) =>
      index === 0 ? { ...one, answer: 'silent' } : { ...one, list: 'itself', names: 'itself' },
    ),
  }),
);

/** What only the metrics have. */
interface MetricsSketch {
  readonly isListEstimated: boolean;
  /** The numbers of the members to which each pod reports a connection. */
  readonly links: readonly (readonly number[])[];
  /** To whom the target looks foreign. */
  readonly foreignTo: 'nobody' | 'all' | 'some';
}

const NUMBERS = [0, 1, 2, 3, 4];

const metricsSketches: fc.Arbitrary<MetricsSketch> = fc.record({
  isListEstimated: fc.boolean(),
  links: fc.array(fc.subarray(NUMBERS), { minLength: NUMBERS.length, maxLength: NUMBERS.length }),
  foreignTo: fc.constantFrom('nobody', 'all', 'some'),
});

/** etcd is asked by its metrics. The target often leads, or the leader is reserved, or the target is a pod too many. */
export const metricsScenes = fc
  .tuple(
    sceneSketches(weighted([1, 1], [1, 2], [5, 3], [5, 5])),
    fc.constantFrom('any', 'leader', 'leader', 'besideReservedLeader', 'besideReservedLeader', 'extraPod'),
    metricsSketches,
  )
  .map(([sketch, focus, metrics]) => {
    const leader = sketch.leader % sketch.voters;
    const changes = {
      any: {},
      leader: { target: leader },
      besideReservedLeader: { pods: sketch.pods.with(leader, { ...pod(sketch, leader), reserved: true }) },
      extraPod: { target: sketch.voters + sketch.learners, extraPods: 1, missingPods: 0 },
    }[focus];
    const scene = buildScene({ ...sketch, ...changes, handOff: 'none', neverSawQuorum: false, standIns: false });
    return toMetricsScene(scene, metrics);
  });

/** Removes what metrics don't have: the term, cluster ids, alarms, addresses, and the id of a leader that is silent. */
function toMetricsScene({ situation, answers, proof }: Scene, sketch: MetricsSketch): Scene {
  const { isListEstimated, links, foreignTo } = sketch;
  const answeringIds = new Set([...answers.values()].flatMap((one) => (one.kind === 'status' ? one.id : [])));
  const toIdentity = ({ leader }: { readonly leader: MemberId | null }) => ({
    clusterId: NO_CLUSTER_ID,
    leader: leader === null || answeringIds.has(leader) ? leader : UNNAMED_LEADER,
  });
  const toAnswer = (answer: Answer, i: number): Answer => {
    if (answer.kind !== 'status') return answer;
    const { hasCorruptAlarmWithoutMember: _, memberList, ...rest } = answer;
    return {
      ...rest,
      ...toIdentity(answer),
      memberList: memberList?.map((member) => ({ ...member, clientAddresses: [], hosts: [] })) ?? null,
      term: null,
      corrupt: [],
      foreignPods: { nobody: false, all: true, some: i % 2 === 0 }[foreignTo] ? [situation.target.name] : [],
      fromMetrics: { isListEstimated, silentPeers: [] },
    };
  };
  const toProof = ({ statusAfterRead: status, ...rest }: ProofAnswer, i: number): ProofAnswer => ({
    ...rest,
    connectedPeers: (links[i] ?? []).map(getId),
    statusAfterRead: rest.served && status !== null ? { ...status, ...toIdentity(status) } : null,
  });
  const pods = situation.pods.map(({ dataRecord, ...one }) => ({
    ...one,
    setup: { container: 'etcd', statefulSet: 'etcd', etcdctl: { flags: [], hasUser: false } },
    ...(dataRecord && { dataRecord: { ...dataRecord, clusterId: NO_CLUSTER_ID } }),
  }));
  return {
    situation: { ...situation, pods, guards: situation.guards.map((guard) => ({ ...guard, access: BY_METRICS })) },
    answers: new Map(Array.from(answers, ([name, answer], i) => [name, toAnswer(answer, i)])),
    proof: new Map(Array.from(proof, ([name, answer], i) => [name, toProof(answer, i)])),
  };
}

/** What the record above generates. */
interface SceneSketch {
  readonly voters: number;
  readonly learners: number;
  readonly extraPods: number;
  readonly missingPods: number;
  readonly guards: number;
  /** How many of them are suspended. */
  readonly suspended: number;
  readonly leader: number;
  readonly mood: string;
  readonly target: number;
  readonly request: Situation['request'];
  readonly policy: Situation['guards'][number]['policy'];
  readonly expected: number | null;
  readonly standIns: boolean;
  readonly neverSawQuorum: boolean;
  readonly hadOneVoter: boolean;
  readonly shutDown: boolean;
  readonly shutdown: 'deleted' | 'scaledToZero' | 'recreated';
  readonly onLostNode: boolean;
  readonly operatorCheck: OperatorCheck | null;
  readonly facts: Omit<Situation['target'], 'namespace' | 'name' | 'uid' | 'noSignOfEtcd'> & {
    readonly hasSign: boolean;
  };
  readonly pods: readonly PodSketch[];
  readonly own: number | null;
  readonly ownReason: Reservation['reason'];
  readonly handOffTo: number | null;
  readonly handOff: string;
  readonly obstacle: string | null;
}

interface Numbered {
  readonly sketch: SceneSketch;
  readonly members: readonly ListedMember[];
  readonly leader: MemberId;
}

function buildScene(sketch: SceneSketch): Scene {
  const size = sketch.voters + sketch.learners;
  const podCount = Math.max(1, size + sketch.extraPods - sketch.missingPods);
  const members = Array.from({ length: size }, (_, i) => listedMember(sketch, i, size));
  const numbered: Numbered = { sketch, members, leader: getId(sketch.leader % sketch.voters) };
  const numbers = Array.from({ length: podCount }, (_, i) => i);
  const target = sketch.target % podCount;
  const { hasSign, ...facts } = sketch.facts;
  return {
    situation: {
      nowMs: NOW_MS,
      request: sketch.request,
      target: {
        namespace: 'default',
        name: podName(target),
        uid: 'uid',
        ...facts,
        ...(sketch.onLostNode && { onLostNode: true as const }),
        ...(sketch.shutDown && {
          shutDown: true as const,
          ...(sketch.shutdown === 'recreated' && { recreated: true as const }),
          ...(sketch.shutdown === 'scaledToZero' && { scaledToZero: { name: 'etcd', firstOrdinal: 0, replicas: 0 } }),
        }),
        ...(sketch.operatorCheck !== null && { customOwner: OWNER }),
        ...(!hasSign && { noSignOfEtcd: true as const }),
      },
      guards: Array.from({ length: sketch.guards }, (_, i) => ({
        namespace: 'default',
        name: i === 0 ? 'etcd' : 'other',
        policy: sketch.policy,
        ...(i < sketch.suspended && { suspended: true as const }),
        ...(sketch.expected !== null && { voters: sketch.expected }),
        ...(sketch.standIns && { membersRunOnNodes: true as const }),
        ...(sketch.hadOneVoter && { hadOneVoter: true as const }),
        access: { kind: 'client', ...(sketch.neverSawQuorum && { neverSawQuorum: true }) },
      })),
      pods: numbers.map((i) => podFacts(sketch, i, size)),
      reservations: buildReservations(numbered, numbers, target),
      answers: null,
      proof: null,
      handOff: buildHandOff(sketch.handOff),
      obstacle: buildObstacle(sketch.obstacle),
      ...(sketch.operatorCheck !== null && { operatorCheck: sketch.operatorCheck }),
    },
    answers: new Map(numbers.map((i) => [podName(i), buildAnswer(numbered, i)])),
    proof: new Map(
      numbers.flatMap((i) => {
        const proof = buildProof(numbered, i);
        return proof === null ? [] : [[podName(i), proof]];
      }),
    ),
  };
}

function podName(i: number): string {
  return `etcd-${i}`;
}

function getId(i: number): MemberId {
  return parseMemberId(`${(i + 10).toString(16)}1`);
}

function pod(sketch: SceneSketch, i: number): PodSketch {
  const found = sketch.pods[i];
  if (found === undefined) throw new Error(`no sketch for pod ${i}`);
  return found;
}

function listedMember(sketch: SceneSketch, i: number, size: number): ListedMember {
  const { named } = pod(sketch, i);
  const next = (i + 1) % size;
  const host = `10.0.0.${i}`;
  return {
    id: getId(i),
    name: named === 'unnamed' ? '' : podName(named === 'own' ? i : next),
    learner: i >= sketch.voters,
    clientAddresses: [`${host}:2379`],
    hosts: [host],
  };
}

function getSuccessorFacts({ cordoned, createdAtMs, outdated, readiness }: PodSketch) {
  return {
    cordoned,
    createdAtMs,
    ...(readiness === 'unready' && { unready: true as const }),
    ...(outdated && { outdated: true as const }),
  };
}

function podFacts(sketch: SceneSketch, i: number, size: number): PodFacts {
  const { address, hosts, terminating, pending, losing, readiness, readyForMs, record } = pod(sketch, i);
  const next = (i + 1) % size;
  const own = address === 'own' ? i : next;
  return {
    name: podName(i),
    address: address === 'none' ? null : `10.0.0.${own}:2379`,
    hosts: hosts === 'none' ? [] : [`10.0.0.${hosts === 'own' ? i : next}`],
    terminating,
    ...getSuccessorFacts(pod(sketch, i)),
    ...(sketch.standIns && pending && { pending: true as const }),
    ...(losing && { dataAtRisk: 'on PVC data' }),
    ...(readiness === 'ready' && { ready: true as const, readySinceMs: NOW_MS - readyForMs }),
    ...(record !== 'none' && { dataRecord: { member: getId(i), ...RECORDS[record] } }),
  };
}

/** Records of a volume, compared with the index 100,000 of cluster c1 that most members answer with. */
const RECORDS = {
  older: { clusterId: 'c1', raftIndex: 40_000n },
  same: { clusterId: 'c1', raftIndex: 100_000n },
  newer: { clusterId: 'c1', raftIndex: 100_001n },
  otherCluster: { clusterId: 'f00', raftIndex: 10n },
};

function buildReservations({ sketch, members }: Numbered, numbers: readonly number[], target: number): Reservation[] {
  const others = numbers.filter((i) => i !== target && pod(sketch, i).reserved);
  const to = sketch.handOffTo === null ? null : (members[sketch.handOffTo]?.id ?? null);
  const all: Reservation[] = others.map((i, nth) => ({
    pod: podName(i),
    isForTarget: false,
    ageMs: 10_000,
    reason: 'Spared',
    handOffTo: nth === 0 ? to : null,
  }));
  if (sketch.own === null) return all;
  const own = {
    pod: podName(target),
    isForTarget: true,
    ageMs: sketch.own,
    reason: sketch.ownReason,
  };
  return [...all, { ...own, handOffTo: others.length === 0 && to !== getId(target) ? to : null }];
}

function buildHandOff(kind: string): Situation['handOff'] {
  if (kind === 'failed') return { kind, cause: 'etcdserver: request timed out' };
  return kind === 'moved' ? { kind } : { kind: 'not-attempted' };
}

function buildObstacle(kind: string | null): Situation['obstacle'] {
  if (kind === 'LedgerUnavailable') return { kind, cause: 'connection refused' };
  if (kind === 'ReadFailed') return { kind, cause: 'a Secret could not be read' };
  if (kind === 'Misconfigured') return { kind, cause: 'a Secret is missing' };
  return kind === 'OutOfTime' ? { kind } : null;
}

function buildAnswer({ sketch, members, leader }: Numbered, i: number): Answer {
  const one = pod(sketch, i);
  const kind = sketch.mood === 'mostlySilent' && i % 3 !== 0 ? 'silent' : one.answer;
  if (kind !== 'status') return { kind, cause: { kind: 'ConnectionRefused' } };
  const id = getId(one.twin ? i + 1 : i);
  const named = { leader, nobody: null, itself: id, next: getId((i + 1) % members.length) };
  const lists = {
    agreed: i % 2 === 0 ? members : members.toReversed(),
    other: members.map((member) => ({ ...member, learner: member.learner || member.id === id })),
    absent: null,
    itself: members.filter((member) => member.id === id),
  };
  return {
    kind: 'status',
    id,
    clusterId: one.foreign ? 'f00' : 'c1',
    memberList: lists[one.list],
    leader: sketch.mood === 'leaderless' ? null : named[one.names],
    term: 7n,
    raftIndex: getRaftIndex(one),
    appliedIndex: 100_000n - BigInt(one.lag),
    corrupt: one.corrupt ? [getId((i + 1) % members.length)] : [],
    ...(one.hasCorruptAlarmWithoutMember && { hasCorruptAlarmWithoutMember: true as const }),
    noSpace: [],
  };
}

function getRaftIndex({ ahead, lag }: PodSketch): bigint {
  return ahead ? 100_001n : 100_000n - getUnreceivedLag(lag);
}

/** Some that lag have not even received what they lack. */
function getUnreceivedLag(lag: number): bigint {
  return lag === 7 || lag === 50_000 ? BigInt(lag) : 0n;
}

function buildProof({ sketch, leader }: Numbered, i: number): ProofAnswer | null {
  const one = pod(sketch, i);
  const statusAfterRead = {
    id: getId(one.twin ? i + 1 : i),
    clusterId: 'c1',
    leader,
    raftIndex: 100_000n,
  };
  switch (one.proof) {
    case 'good':
      return { served: true, statusAfterRead, cause: null };
    case 'unserved':
      return {
        served: false,
        statusAfterRead,
        cause: { kind: 'Other', text: 'request timed out' },
      };
    case 'noAfter':
      return { served: true, statusAfterRead: null, cause: { kind: 'ConnectionReset' } };
    case 'leader':
      return { served: true, statusAfterRead: { ...statusAfterRead, leader: null }, cause: null };
    case 'target':
      return {
        served: true,
        statusAfterRead: { ...statusAfterRead, leader: getId(sketch.target) },
        cause: null,
      };
    case 'id':
      return {
        served: true,
        statusAfterRead: { ...statusAfterRead, id: parseMemberId('dead') },
        cause: null,
      };
    case 'cluster':
      return {
        served: true,
        statusAfterRead: { ...statusAfterRead, clusterId: 'f00' },
        cause: null,
      };
    case 'absent':
      return null;
  }
}
