import { parseMemberId, type MemberId } from '../../src/decision/member-id.ts';
import { REASONS } from '../../src/decision/situation.ts';
import type { MemberSetup } from '../../src/decision/member-setup.ts';
import type {
  Answer,
  DataRetention,
  DownCause,
  ListedMember,
  OperatorCheck,
  PodFacts,
  Policy,
  ProofAnswer,
  Reason,
  Reservation,
  Situation,
  StatefulSetState,
  VolumeFacts,
} from '../../src/decision/situation.ts';
import type { Description, Item } from './dsl.ts';
import type { Cause } from '../../src/decision/cause.ts';

/** What asking and proving would bring in a described cluster while `leader` leads. */
export interface Cluster {
  readonly situation: Situation;
  readonly leader: MemberId | null;
  answers(leader: MemberId | null): ReadonlyMap<string, Answer>;
  proof(leader: MemberId | null): ReadonlyMap<string, ProofAnswer>;
}

/** Noon of 2026-01-15, UTC. */
const NOW_MS = Date.UTC(2026, 0, 15, 12);
const CLUSTER = 'c1d2';

/** The id of the member with that letter: a is a0, b is b0. */
export function getId(letter: string): MemberId {
  return parseMemberId(`${(letter.charCodeAt(0) - 87).toString(16)}0`);
}

/** The cluster that a description describes; throws an Error about what does not fit. */
export function buildCluster(description: Description): Cluster {
  const words = new Words(description);
  const marked = words.items('voters');
  const leader = marked.find(({ name }) => name.endsWith('*'));
  const leaderId = leader === undefined ? null : getId(leader.name);
  const members = [
    ...marked.map(({ name }) => toListedMember(words, getLetter(name), false)),
    ...words.items('learners').map(({ name }) => toListedMember(words, name, true)),
  ];
  const letters = [...marked, ...words.items('learners')].map(({ name }) => getLetter(name));
  const pods = words.has('pods') ? words.names('pods') : letters;
  return {
    situation: buildSituation(words, description, pods),
    leader: leaderId,
    answers: (now) => new Map(pods.map((pod) => [pod, buildAnswer(words, pod, { members, now })])),
    proof: (now) =>
      new Map(
        pods.flatMap((pod) => {
          const proof = buildProof(words, pod, now);
          return proof === null ? [] : [[pod, proof]];
        }),
      ),
  };
}

/** Typed access to a description's words. */
export class Words {
  readonly #words: Description['words'];

  constructor({ words }: Description) {
    this.#words = words;
  }

  has(key: string): boolean {
    return this.#words.has(key);
  }

  items(key: string): readonly Item[] {
    return this.#words.get(key) ?? [];
  }

  names(key: string): string[] {
    return this.items(key).map(({ name }) => name);
  }

  isListed(key: string, name: string): boolean {
    return this.names(key).includes(name);
  }

  /** The value that an item of this list carries; undefined if it is not in the list. */
  getValue(key: string, name: string): string | null | undefined {
    const item = this.items(key).find((one) => one.name === name);
    return item === undefined ? undefined : item.value;
  }

  text(key: string): string | null {
    return this.has(key) ? (this.items(key)[0]?.name ?? '') : null;
  }

  choice<T extends string>(key: string, choices: readonly [T, ...T[]]): T {
    const text = this.text(key);
    if (text === null) return choices[0];
    const found = choices.find((choice) => choice === text);
    if (found === undefined) throw new Error(`${key}=${text} is none of ${choices.join(', ')}`);
    return found;
  }
}

function getLetter(name: string): string {
  return name.replace('*', '');
}

function toListedMember(words: Words, letter: string, learner: boolean): ListedMember {
  const host = words.getValue('urls', letter) ?? letter;
  return {
    id: getId(letter),
    name: words.getValue('named', letter) ?? letter,
    learner,
    peerUrls: [`http://${words.getValue('peers', letter) ?? host}:2380`],
    clientAddresses: [`${host}:2379`],
    hosts: [host],
  };
}

function buildSituation(words: Words, { verb }: Description, pods: readonly string[]): Cluster['situation'] {
  const name = words.text('target');
  if (name === null) throw new Error('a description needs a target');
  const guards = Number(words.text('guards') ?? '1');
  const suspended = words.has('suspended') ? Number(words.text('suspended') || guards) : 0;
  return {
    nowMs: NOW_MS,
    request: {
      operation: verb === 'evict' ? 'eviction' : 'delete',
      dryRun: words.has('dryRun'),
      user: { name: words.text('user') ?? 'jane', groups: words.names('groups') },
      preconditionUid: words.text('precondition'),
      ...(words.has('propagation') && { hasPropagationPolicy: true as const }),
      ...(words.has('restart') && { restart: true as const }),
    },
    target: buildTarget(words, name),
    guards: ['etcd', 'other', 'third'].slice(0, guards).map((guard, index) => ({
      namespace: 'default',
      name: guard,
      policy: {
        ...buildPolicy(words),
        ...(index === 0 && { shutdown: words.choice('shutdown', ['Deny', 'Allow'] as const) }),
      },
      ...(index < suspended && { suspended: true as const }),
      ...(words.has('expected') && { voters: Number(words.text('expected')) }),
      ...(words.has('fromFile') && { podsFrom: 'addresses' as const }),
      ...(words.has('standIns') && { membersRunOnNodes: true as const }),
      ...buildStatusFacts(words),
      ...(words.has('replicas') && { statefulSets: [buildStatefulSet(words)] }),
      ...(words.has('lacksSecrets') && { lacksSecrets: true as const }),
      ...(words.has('usesTls') && { usesTls: true as const }),
    })),
    pods: pods.map((pod) => buildPod(words, pod)),
    reservations: buildReservations(words, name),
    answers: null,
    proof: null,
    handOff: { kind: 'not-attempted' },
    obstacle: buildObstacle(words),
    ...(words.has('caller') && { operatorCheck: buildOperatorCheck(words) }),
  };
}

const CUSTOM_OWNER = { group: 'etcd.example.com', kind: 'EtcdMember', name: 'kv' };

/** Returns what the stored status of a guard says. */
function buildStatusFacts(words: Words) {
  return {
    ...(words.has('justHealthy') && { wasJustHealthy: true as const }),
    ...(words.has('hadOneVoter') && { hadOneVoter: true as const }),
    access: { kind: 'client', ...(words.has('neverSawQuorum') && { neverSawQuorum: true as const }) } as const,
  };
}

function buildOperatorCheck(words: Words): OperatorCheck {
  const kind = words.choice('caller', ['operator', 'administrator', 'other', 'failed'] as const);
  const owner = CUSTOM_OWNER;
  if (kind === 'other') return { owner, kind: 'not-operator' };
  return kind === 'failed' ? { owner, kind, cause: 'no answer in time' } : { owner, kind };
}

function buildStatefulSet(words: Words): StatefulSetState {
  const range = { name: 'etcd', firstOrdinal: 0, replicas: Number(words.text('replicas')) };
  return { ...range, outdatedPods: words.names('outdated'), ...(words.has('recreating') && { isRecreating: true }) };
}

function buildObstacle(words: Words): Situation['obstacle'] {
  const cause = words.text('misconfigured');
  if (cause !== null) return { kind: 'Misconfigured', cause };
  return words.has('outOfTime') && words.text('outOfTime') === '' ? { kind: 'OutOfTime' } : null;
}

function buildTarget(words: Words, name: string): Situation['target'] {
  const reason = words.text('breakGlass');
  const until = words.text('until');
  return {
    namespace: 'default',
    name,
    uid: words.has('noUid') ? null : 'own',
    terminating: words.has('going'),
    mirror: words.has('mirror'),
    node: 'cp-3',
    unscheduled: words.has('unscheduled'),
    finished: words.has('finished'),
    breakGlass: reason === null && until === null ? null : { reason, until },
    downCause: getDownCause(words),
    ...(words.has('readyNode') && { onLostNode: false }),
    ...(words.has('lostNode') && { onLostNode: true as const }),
    data: buildData(words),
    writesOnlyToClaims: words.has('onlyClaims'),
    keepsMounts: words.has('keepsMounts'),
    hasNothingEverRun: words.text('neverRan') === 'anything',
    hasEtcdNeverRun: words.has('neverRan'),
    usesOnlyEmptyDirs: words.has('emptyDir'),
    hasEtcdLabel: words.has('looksLikeEtcd'),
    ...(words.has('owned') && { customOwner: CUSTOM_OWNER }),
    ...getShutdownFacts(words),
    ...(words.has('noSign') && { noSignOfEtcd: true as const }),
  };
}

function getShutdownFacts(words: Words): Partial<Situation['target']> {
  if (words.has('recreated')) return { shutDown: true, recreated: true };
  if (words.has('atZero')) return { shutDown: true, scaledToZero: { name: 'etcd', firstOrdinal: 0, replicas: 0 } };
  return words.has('setGoes') ? { shutDown: true } : {};
}

function getDownCause(words: Words): DownCause | null {
  if (words.has('outOfService')) return 'NodeOutOfService';
  return words.has('containersDown') ? 'ContainersEnded' : null;
}

function buildData(words: Words): DataRetention {
  const on = 'on PVC data, which';
  if (words.has('claimGoes')) return { kind: 'lost', where: `${on} is being deleted`, viaClaimDeletion: true };
  if (words.has('claimUnread')) {
    return { kind: 'unknown', why: `it is ${on} can't be read`, viaClaimDeletion: true };
  }
  const why = words.text('dataUntold');
  if (why !== null) return { kind: 'unknown', why };
  if (words.has('ephemeralVolume')) return { kind: 'lost', where: 'on an ephemeral volume' };
  if (words.has('hostPath')) return { kind: 'retained', onHostPath: true };
  return words.has('emptyDir') ? { kind: 'lost', where: 'on an emptyDir' } : { kind: 'retained' };
}

function buildPolicy(words: Words): Policy {
  return {
    leader: words.choice('leader', ['Deny', 'HandOff']),
    handOff: words.has('handOff') ? words.items('handOff').map(formatItem) : ['Evictions', 'Controllers'],
    exempt: words.items('exempt').map(formatItem),
    quorum: words.choice('quorum', ['Enforce', 'Warn']),
    unknown: words.choice('unknown', ['Deny', 'Allow', 'AllowUntilSeen']),
    ...(words.has('disposable') && { deletionProtection: false }),
    maxRaftLag: Number(words.text('maxLag') ?? '1000'),
  };
}

function formatItem({ name, value }: Item): string {
  return value === null ? name : `${name}:${value}`;
}

function getSuccessorFacts(words: Words, name: string) {
  return {
    cordoned: words.isListed('cordoned', name),
    ...(words.isListed('unready', name) && { unready: true as const }),
    ...(words.isListed('outdated', name) && { outdated: true as const }),
    ...(words.isListed('newest', name) && { createdAtMs: NOW_MS }),
  };
}

function getReadiness(age: string | null | undefined): Partial<PodFacts> {
  return age === undefined ? {} : { ready: true, ...(age !== null && { readySinceMs: NOW_MS - parseMillis(age) }) };
}

function buildPod(words: Words, name: string): PodFacts {
  const at = words.getValue('address', name) ?? name;
  const hosts = words.getValue('hosts', name) ?? name;
  return {
    name,
    address: at === 'none' ? null : `${at}:2379`,
    hosts: hosts === 'none' ? [] : hosts.split('+'),
    terminating: words.isListed('terminating', name),
    ...getSuccessorFacts(words, name),
    ...(words.isListed('pending', name) && { pending: true as const }),
    ...(words.isListed('losing', name) && { dataAtRisk: 'on its PVC, which is being deleted' }),
    ...(words.isListed('keptFromCollector', name) && {
      dataAtRisk: 'on its PVC, whose owner is deleted',
      isKeptFromCollector: true as const,
    }),
    ...getReadiness(words.getValue('ready', name)),
    ...(words.isListed('recorded', name) && { dataRecord: buildRecord(words, name) }),
    setup: buildSetup(words, name),
    ...getTlsFacts(words, name),
  };
}

function getTlsFacts(words: Words, name: string): Partial<PodFacts> {
  return {
    ...(words.has('https') && { servesTls: words.isListed('https', name) }),
    ...(words.has('peerHttps') && { servesPeerTls: words.isListed('peerHttps', name) }),
  };
}

function buildSetup(words: Words, name: string): MemberSetup {
  return {
    container: 'etcd',
    statefulSet: words.has('barePods') ? null : 'etcd',
    ...(words.isListed('forced', name) && { forcesNewCluster: true as const }),
    etcdctl: { flags: [], hasUser: false },
  };
}

/** Returns what `status.volumes` has for the volume of that pod. */
function buildRecord(words: Words, pod: string): VolumeFacts {
  const raftIndex = BigInt(words.getValue('recorded', pod) ?? '0');
  const record = { member: getId(pod), clusterId: words.text('recordedCluster') ?? CLUSTER, raftIndex };
  const removed = words.text('recordedMember');
  return removed === null ? record : { ...record, member: getId(removed), isRemoved: true };
}

function buildReservations(words: Words, target: string): readonly Reservation[] {
  const entry = { isForTarget: false, ageMs: 10_000, reason: 'Spared' as const, handOffTo: null };
  const own = words.text('own');
  const all = [
    ...words.items('reserved').map(({ name, value }) => ({
      ...entry,
      pod: name,
      ageMs: value === null ? entry.ageMs : parseMillis(value),
    })),
    ...words.items('candidate').map(({ name, value }) => ({ ...entry, pod: name, handOffTo: getId(value ?? '') })),
    ...(own === null ? [] : [{ ...entry, ...buildOwnReservation(words, own), pod: target, isForTarget: true }]),
  ];
  return all.map((one) => ({ ...one, expiresInMs: Math.max(0, 120_000 - one.ageMs) }));
}

function buildOwnReservation(words: Words, age: string): Pick<Reservation, 'ageMs' | 'reason' | 'handOffTo'> {
  const to = words.text('ownCandidate');
  const reason = words.text('ownReason') ?? 'Spared';
  return { ageMs: parseMillis(age), reason: parseReason(reason), handOffTo: to === null ? null : getId(to) };
}

function parseReason(text: string): Reason {
  const found = REASONS.find((reason) => reason === text);
  if (found === undefined) throw new Error(`no such reason: ${text}`);
  return found;
}

export function parseMillis(text: string): number {
  if (!/^\d+(\.\d+)?s$/.test(text)) throw new Error(`not an age in seconds: '${text}'`);
  return Number(text.slice(0, -1)) * 1000;
}

interface Now {
  readonly members: readonly ListedMember[];
  readonly now: MemberId | null;
}

/** The causes that `silent` and `rejects` can name. */
const CAUSES: Readonly<Record<string, Cause>> = {
  refused: { kind: 'ConnectionRefused' },
  timeout: { kind: 'Timeout', ms: 2000 },
  reset: { kind: 'ConnectionReset' },
  noRoute: { kind: 'NoRoute' },
  starting: { kind: 'Starting' },
  noImage: { kind: 'ContainerWaiting', reason: 'ImagePullBackOff' },
  noAddress: { kind: 'NoAddress' },
  cordoned: { kind: 'NodeCordoned' },
  unscheduled: { kind: 'Unscheduled', reason: 'Unschedulable' },
  tls: { kind: 'TlsError', text: 'unknown ca' },
  plaintext: { kind: 'ClosedAtOnce' },
  handshake: { kind: 'NotTls' },
  notGrpc: { kind: 'NotGrpc' },
  expired: { kind: 'CertificateRejected', text: 'certificate expired' },
  login: { kind: 'LoginRejected', text: 'authentication failed' },
  noRole: { kind: 'RoleMissing', method: 'Status', user: null },
  noUser: { kind: 'UserMissing', method: 'Status', user: null },
};

function getCause(name: string): Cause {
  const cause = CAUSES[name];
  if (cause === undefined) throw new Error(`${name} is none of ${Object.keys(CAUSES).join(', ')}`);
  return cause;
}

/** Returns the answer of a pod that says nothing about its member, or null if it gives a Status. */
function findNonAnswer(words: Words, pod: string): Answer | null {
  const rejected = words.getValue('rejects', pod);
  if (rejected) return { kind: 'error', cause: getCause(rejected) };
  const silent = words.getValue('silent', pod);
  if (silent !== undefined) return { kind: 'silent', cause: getCause(silent ?? 'refused') };
  const ended = words.getValue('ended', pod);
  if (ended !== undefined) {
    const exit = { container: 'etcd', exitCode: 1, reason: null, restarts: 0 };
    return {
      kind: 'silent',
      cause: { kind: 'ContainerEnded', ...exit, isStuck: ended === 'lasting' },
    };
  }
  const text = words.getValue('refusing', pod);
  if (text === undefined) return null;
  return { kind: 'error', cause: { kind: 'Other', text: text ?? 'permission denied' } };
}

function buildAnswer(words: Words, pod: string, { members, now }: Now): Answer {
  const other = findNonAnswer(words, pod);
  if (other !== null) return other;
  const lag = BigInt(words.getValue('lag', pod) ?? '0');
  const raftIndex = getRaftIndex(words, pod);
  const tells = !words.has('corruptBy') || words.isListed('corruptBy', pod);
  return {
    kind: 'status',
    id: getAnsweredId(words, pod),
    clusterId: words.getValue('cluster', pod) ?? (words.isListed('cluster', pod) ? 'dead' : CLUSTER),
    memberList: buildList(words, pod, members),
    leader: getNamedLeader(words, pod, now),
    term: 7n,
    raftIndex,
    appliedIndex: raftIndex - lag,
    corrupt: tells ? words.names('corrupt').map(getId) : [],
    ...(words.has('hasCorruptAlarmWithoutMember') && {
      hasCorruptAlarmWithoutMember: true as const,
    }),
    noSpace: words.names('noSpace').map(getId),
  };
}

function getRaftIndex(words: Words, pod: string): bigint {
  return BigInt(words.getValue('index', pod) ?? '100000');
}

function getAnsweredId(words: Words, pod: string): MemberId {
  return getId(words.getValue('ids', pod) ?? pod);
}

function getNamedLeader(words: Words, pod: string, now: MemberId | null): MemberId | null {
  const named = words.getValue('names', pod) ?? words.getValue('names', '*');
  if (named === undefined || named === null) return now;
  return named === 'none' ? null : getId(named);
}

function buildList(words: Words, pod: string, members: readonly ListedMember[]): readonly ListedMember[] | null {
  const other = words.getValue('lists', pod) ?? words.getValue('lists', '*');
  if (other === undefined || other === null) return members;
  if (other === 'none') return null;
  return other.split('+').map((name) => toListedMember(words, name.replace('~', ''), name.startsWith('~')));
}

function buildProof(words: Words, pod: string, now: MemberId | null): ProofAnswer | null {
  const id = getAnsweredId(words, pod);
  const statusAfterRead = {
    id,
    clusterId: CLUSTER,
    leader: getNamedLeader(words, pod, now),
    raftIndex: getRaftIndex(words, pod),
  };
  const good: ProofAnswer = { served: true, statusAfterRead, cause: null };
  const faults: Readonly<Record<string, ProofAnswer | null>> = {
    unserved: {
      served: false,
      statusAfterRead,
      cause: { kind: 'Other', text: 'request timed out' },
    },
    noStatus: { served: true, statusAfterRead: null, cause: { kind: 'ConnectionReset' } },
    leaderless: { ...good, statusAfterRead: { ...statusAfterRead, leader: null } },
    renamed: { ...good, statusAfterRead: { ...statusAfterRead, id: parseMemberId('bad') } },
    otherCluster: { ...good, statusAfterRead: { ...statusAfterRead, clusterId: 'dead' } },
    late: null,
  };
  const fault = words.getValue('proofs', pod) ?? words.getValue('proofs', '*') ?? null;
  if (fault === null) return good;
  const known = faults[fault];
  return known === undefined ? { ...good, statusAfterRead: { ...statusAfterRead, leader: getId(fault) } } : known;
}
