import { parseMemberId, type MemberId } from '../../src/decision/member-id.ts';
import { REASONS } from '../../src/decision/situation.ts';
import type {
  Answer,
  DataRetention,
  DataRecord,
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
export function idOf(letter: string): MemberId {
  return parseMemberId(`${(letter.charCodeAt(0) - 87).toString(16)}0`);
}

/** The cluster that a description describes; throws an Error about what does not fit. */
export function clusterOf(description: Description): Cluster {
  const words = new Words(description);
  const marked = words.items('voters');
  const leader = marked.find(({ name }) => name.endsWith('*'));
  const leaderId = leader === undefined ? null : idOf(leader.name);
  const members = [
    ...marked.map(({ name }) => listed(words, letterOf(name), false)),
    ...words.items('learners').map(({ name }) => listed(words, name, true)),
  ];
  const letters = [...marked, ...words.items('learners')].map(({ name }) => letterOf(name));
  const pods = words.has('pods') ? words.names('pods') : letters;
  return {
    situation: situationOf(words, description, pods),
    leader: leaderId,
    answers: (now) => new Map(pods.map((pod) => [pod, answerOf(words, pod, { members, now })])),
    proof: (now) =>
      new Map(
        pods.flatMap((pod) => {
          const proof = proofOf(words, pod, now);
          return proof === null ? [] : [[pod, proof]];
        }),
      ),
  };
}

/** Typed access to a description's words. */
class Words {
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

  lists(key: string, name: string): boolean {
    return this.names(key).includes(name);
  }

  /** The value that an item of this list carries; undefined if it is not in the list. */
  of(key: string, name: string): string | null | undefined {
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

function letterOf(name: string): string {
  return name.replace('*', '');
}

function listed(words: Words, letter: string, learner: boolean): ListedMember {
  const host = words.of('urls', letter) ?? letter;
  return {
    id: idOf(letter),
    name: words.of('named', letter) ?? letter,
    learner,
    peerUrls: [`http://${words.of('peers', letter) ?? host}:2380`],
    clientAddresses: [`${host}:2379`],
    hosts: [host],
  };
}

function situationOf(words: Words, { verb }: Description, pods: readonly string[]): Cluster['situation'] {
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
      ...(words.has('restart') && { restart: true as const }),
    },
    target: targetOf(words, name),
    guards: ['etcd', 'other', 'third'].slice(0, guards).map((guard, index) => ({
      namespace: 'default',
      name: guard,
      policy: {
        ...policyOf(words),
        ...(index === 0 && { shutdown: words.choice('shutdown', ['Deny', 'Allow'] as const) }),
      },
      ...(index < suspended && { suspended: true as const }),
      ...(words.has('expected') && { voters: Number(words.text('expected')) }),
      ...(words.has('fromFile') && { podsFrom: 'addresses' as const }),
      ...(words.has('standIns') && { membersRunOnNodes: true as const }),
      ...(words.has('hadOneVoter') && { hadOneVoter: true as const }),
      ...(words.has('replicas') && { statefulSets: [buildStatefulSet(words)] }),
      ...(words.has('usesTls') && { usesTls: true as const }),
      ...(words.has('neverSawQuorum') && { neverSawQuorum: true as const }),
    })),
    pods: pods.map((pod) => podOf(words, pod)),
    reservations: reservationsOf(words, name),
    answers: null,
    proof: null,
    handOff: { kind: 'not-attempted' },
    obstacle: obstacleOf(words),
    ...(words.has('caller') && { operatorCheck: buildOperatorCheck(words) }),
  };
}

const CUSTOM_OWNER = { group: 'etcd.example.com', kind: 'EtcdMember', name: 'kv' };

function buildOperatorCheck(words: Words): OperatorCheck {
  const kind = words.choice('caller', ['operator', 'administrator', 'other', 'failed'] as const);
  const owner = CUSTOM_OWNER;
  if (kind === 'other') return { owner, kind: 'not-operator' };
  return kind === 'failed' ? { owner, kind, cause: 'no answer in time' } : { owner, kind };
}

function buildStatefulSet(words: Words): StatefulSetState {
  const range = { name: 'etcd', firstOrdinal: 0, replicas: Number(words.text('replicas')) };
  return { ...range, ...(words.has('recreating') && { isRecreating: true }) };
}

function obstacleOf(words: Words): Situation['obstacle'] {
  const cause = words.text('misconfigured');
  if (cause !== null) return { kind: 'Misconfigured', cause };
  return words.has('outOfTime') && words.text('outOfTime') === '' ? { kind: 'OutOfTime' } : null;
}

function targetOf(words: Words, name: string): Situation['target'] {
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
    downCause: downCause(words),
    ...(words.has('lostNode') && { onLostNode: true as const }),
    data: dataOf(words),
    hasEtcdLabel: words.has('looksLikeEtcd'),
    ...(words.has('owned') && { customOwner: CUSTOM_OWNER }),
    ...(words.has('setGoes') && { shutDown: true as const }),
    ...(words.has('recreated') && { shutDown: true as const, recreated: true as const }),
    ...(words.has('noSign') && { noSignOfEtcd: true as const }),
  };
}

function downCause(words: Words): DownCause | null {
  if (words.has('outOfService')) return 'NodeOutOfService';
  return words.has('containersDown') ? 'ContainersEnded' : null;
}

function dataOf(words: Words): DataRetention {
  const on = 'on PVC data, which';
  if (words.has('claimGoes')) return { kind: 'lost', where: `${on} is being deleted`, viaClaimDeletion: true };
  if (words.has('claimUnread')) {
    return { kind: 'unknown', why: `it is ${on} can't be read`, viaClaimDeletion: true };
  }
  const why = words.text('dataUntold');
  if (why !== null) return { kind: 'unknown', why };
  if (words.has('hostPath')) return { kind: 'retained', onHostPath: true };
  return words.has('emptyDir') ? { kind: 'lost', where: 'on an emptyDir' } : { kind: 'retained' };
}

function policyOf(words: Words): Policy {
  return {
    leader: words.choice('leader', ['Deny', 'HandOff']),
    handOff: words.has('handOff') ? words.items('handOff').map(whole) : ['Evictions', 'Controllers'],
    exempt: words.items('exempt').map(whole),
    quorum: words.choice('quorum', ['Enforce', 'Warn']),
    unknown: words.choice('unknown', ['Deny', 'Allow', 'AllowUntilSeen']),
    maxRaftLag: Number(words.text('maxLag') ?? '1000'),
  };
}

function whole({ name, value }: Item): string {
  return value === null ? name : `${name}:${value}`;
}

function getSuccessorFacts(words: Words, name: string) {
  return {
    cordoned: words.lists('cordoned', name),
    ...(words.lists('unready', name) && { unready: true as const }),
    ...(words.lists('outdated', name) && { outdated: true as const }),
    ...(words.lists('newest', name) && { createdAtMs: NOW_MS }),
  };
}

function podOf(words: Words, name: string): PodFacts {
  const at = words.of('address', name) ?? name;
  const hosts = words.of('hosts', name) ?? name;
  return {
    name,
    address: at === 'none' ? null : `${at}:2379`,
    hosts: hosts === 'none' ? [] : hosts.split('+'),
    terminating: words.lists('terminating', name),
    ...getSuccessorFacts(words, name),
    ...(words.lists('pending', name) && { pending: true as const }),
    ...(words.lists('losing', name) && { dataAtRisk: 'on its PVC, which is being deleted' }),
    ...(words.lists('ready', name) && { ready: true as const }),
    ...(words.lists('recorded', name) && { dataRecord: buildRecord(words, name) }),
    setup: {
      container: 'etcd',
      statefulSet: 'etcd',
      ...(words.lists('forced', name) && { forcesNewCluster: true as const }),
      claims: [`data-${name}`],
      etcdctl: { flags: [], hasUser: false },
      rejoin: { needsMemberAdd: true, needsStateVariable: false },
    },
  };
}

/** Returns what `status.volumes` has for the volume of that pod. */
function buildRecord(words: Words, pod: string): DataRecord {
  const raftIndex = BigInt(words.of('recorded', pod) ?? '0');
  return { member: idOf(pod), clusterId: words.text('recordedCluster') ?? CLUSTER, raftIndex };
}

function reservationsOf(words: Words, target: string): readonly Reservation[] {
  const entry = { isForTarget: false, ageMs: 10_000, reason: 'Spared' as const, handOffTo: null };
  const own = words.text('own');
  const all = [
    ...words.items('reserved').map(({ name, value }) => ({
      ...entry,
      pod: name,
      ageMs: value === null ? entry.ageMs : millis(value),
    })),
    ...words.items('candidate').map(({ name, value }) => ({ ...entry, pod: name, handOffTo: idOf(value ?? '') })),
    ...(own === null ? [] : [{ ...entry, ...ownOf(words, own), pod: target, isForTarget: true }]),
  ];
  return all.map((one) => ({ ...one, expiresInMs: Math.max(0, 120_000 - one.ageMs) }));
}

function ownOf(words: Words, age: string): Pick<Reservation, 'ageMs' | 'reason' | 'handOffTo'> {
  const to = words.text('ownCandidate');
  const reason = words.text('ownReason') ?? 'Spared';
  return { ageMs: millis(age), reason: reasonOf(reason), handOffTo: to === null ? null : idOf(to) };
}

function reasonOf(text: string): Reason {
  const found = REASONS.find((reason) => reason === text);
  if (found === undefined) throw new Error(`no such reason: ${text}`);
  return found;
}

function millis(text: string): number {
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
  noRoute: { kind: 'NoRoute' },
  noAddress: { kind: 'NoAddress' },
  cordoned: { kind: 'NodeCordoned' },
  tls: { kind: 'TlsError', text: 'unknown ca' },
  expired: { kind: 'CertificateRejected', text: 'certificate expired' },
  login: { kind: 'LoginRejected', text: 'authentication failed' },
};

function getCause(name: string): Cause {
  const cause = CAUSES[name];
  if (cause === undefined) throw new Error(`${name} is none of ${Object.keys(CAUSES).join(', ')}`);
  return cause;
}

/** Of a pod that tells nothing of its member; null: it does. */
function untold(words: Words, pod: string): Answer | null {
  const rejected = words.of('rejects', pod);
  if (rejected) return { kind: 'error', cause: getCause(rejected) };
  const silent = words.of('silent', pod);
  if (silent !== undefined) return { kind: 'silent', cause: getCause(silent ?? 'refused') };
  const ended = words.of('ended', pod);
  if (ended !== undefined) {
    const exit = { container: 'etcd', exitCode: 1, reason: null, restarts: 0 };
    return {
      kind: 'silent',
      cause: { kind: 'ContainerEnded', ...exit, isStuck: ended === 'lasting' },
    };
  }
  const text = words.of('refusing', pod);
  if (text === undefined) return null;
  return { kind: 'error', cause: { kind: 'Other', text: text ?? 'permission denied' } };
}

function answerOf(words: Words, pod: string, { members, now }: Now): Answer {
  const other = untold(words, pod);
  if (other !== null) return other;
  const lag = BigInt(words.of('lag', pod) ?? '0');
  const raftIndex = getRaftIndex(words, pod);
  const tells = !words.has('corruptBy') || words.lists('corruptBy', pod);
  return {
    kind: 'status',
    id: answeredId(words, pod),
    clusterId: words.of('cluster', pod) ?? (words.lists('cluster', pod) ? 'dead' : CLUSTER),
    memberList: listOf(words, pod, members),
    leader: namedBy(words, pod, now),
    term: 7n,
    raftIndex,
    appliedIndex: raftIndex - lag,
    corrupt: tells ? words.names('corrupt').map(idOf) : [],
    ...(words.has('hasCorruptAlarmWithoutMember') && {
      hasCorruptAlarmWithoutMember: true as const,
    }),
    noSpace: words.names('noSpace').map(idOf),
  };
}

function getRaftIndex(words: Words, pod: string): bigint {
  return BigInt(words.of('index', pod) ?? '100000');
}

function answeredId(words: Words, pod: string): MemberId {
  return idOf(words.of('ids', pod) ?? pod);
}

function namedBy(words: Words, pod: string, now: MemberId | null): MemberId | null {
  const named = words.of('names', pod) ?? words.of('names', '*');
  if (named === undefined || named === null) return now;
  return named === 'none' ? null : idOf(named);
}

function listOf(words: Words, pod: string, members: readonly ListedMember[]): readonly ListedMember[] | null {
  const other = words.of('lists', pod) ?? words.of('lists', '*');
  if (other === undefined || other === null) return members;
  if (other === 'none') return null;
  return other.split('+').map((name) => listed(words, name.replace('~', ''), name.startsWith('~')));
}

function proofOf(words: Words, pod: string, now: MemberId | null): ProofAnswer | null {
  const id = answeredId(words, pod);
  const statusAfterRead = {
    id,
    clusterId: CLUSTER,
    leader: namedBy(words, pod, now),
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
  const fault = words.of('proofs', pod) ?? words.of('proofs', '*') ?? null;
  if (fault === null) return good;
  const known = faults[fault];
  return known === undefined ? { ...good, statusAfterRead: { ...statusAfterRead, leader: idOf(fault) } } : known;
}
