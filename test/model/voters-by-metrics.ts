import { parseMemberId, type MemberId } from '../../src/decision/member-id.ts';
import type { Reservation, Situation } from '../../src/decision/situation.ts';
import type { MemberMetrics } from '../../src/decision/metrics/member-metrics.ts';
import { buildCluster } from '../decision/described-cluster.ts';
import { parse } from '../decision/dsl.ts';
import { BY_METRICS } from '../fakes/access.ts';
import { buildStrayMetrics, REFUSED, reviewByMetrics, UNHEALTHY, type ReadPod } from '../decision/metrics-review.ts';

// Every small cluster of a leader and some kinds of peers, reviewed by the real `askByMetrics` and `decide`. Nothing
// changes during a review: test/decision/simulation.ts covers that.

/** A member, or a former one, as it really is and as the metrics show it. */
interface Peer {
  readonly role: 'voter' | 'learner' | 'removed';
  /** It runs, and reaches the leader. */
  readonly works: boolean;
  /** How the leader's metrics show it. */
  readonly link: 'connected' | 'disconnected' | 'untried';
  /**
   * What its metrics show etcd-guard. A pod that is `alone` is a cluster of its own. A `missing` pod counts in the
   * replicas, and with `none` nothing does.
   */
  readonly pod: 'follows' | 'leads' | 'alone' | 'leaderless' | 'silent' | 'missing' | 'none';
  /** The id of the cluster of one that its pod has bootstrapped, unless that is the member's own. */
  readonly strayId?: MemberId;
  /** It reaches no other follower. */
  readonly isIsolated?: true;
  /** Its metrics say the opposite of its role. */
  readonly mistakesRole?: true;
}

const FOLLOWER: Peer = { role: 'voter', works: true, link: 'connected', pod: 'follows' };
const DEAD: Peer = { role: 'voter', works: false, link: 'disconnected', pod: 'silent' };

const PEERS = {
  follower: FOLLOWER,
  'follower that etcd-guard does not reach': { ...FOLLOWER, pod: 'silent' },
  'follower that the leader counts as disconnected': { ...FOLLOWER, link: 'disconnected' },
  'follower outside the pods': { ...FOLLOWER, pod: 'none' },
  'voter that has just been cut off': { ...FOLLOWER, works: false },
  'voter that has just frozen': { ...DEAD, link: 'connected' },
  'voter that is cut off': { ...DEAD, pod: 'leaderless' },
  'voter that is cut off, and has not learned of its promotion': { ...DEAD, pod: 'leaderless', mistakesRole: true },
  'dead voter': DEAD,
  'dead voter whose pod is missing': { ...DEAD, pod: 'missing' },
  learner: { ...FOLLOWER, role: 'learner' },
  'learner that is cut off': { ...DEAD, role: 'learner', pod: 'leaderless' },
  'dead learner': { ...DEAD, role: 'learner' },
  'removed member': { ...DEAD, role: 'removed', pod: 'none' },
  'removed member that the leader counts as connected': { ...DEAD, role: 'removed', link: 'connected', pod: 'none' },
  'removed member whose pod is left': { ...DEAD, role: 'removed' },
  'removed member that still runs': { ...DEAD, role: 'removed', pod: 'leaderless' },
} as const satisfies Record<string, Peer>;

/** The peers that docs/dev/decision.md names as the remaining risks of asking by metrics. */
const MISLEADING_PEERS = {
  'dead voter for which the replicas have no room': { ...DEAD, pod: 'none' },
  'learner that reports itself as a voter': { ...FOLLOWER, role: 'learner', mistakesRole: true },
  'dead voter that the leader has not tried yet': { ...DEAD, link: 'untried' },
  'unreachable follower that the leader counts as disconnected': { ...FOLLOWER, link: 'disconnected', pod: 'silent' },
  'voter that has just been cut off, before it learned of its promotion': {
    ...FOLLOWER,
    works: false,
    mistakesRole: true,
  },
} as const satisfies Record<string, Peer>;

/** Each of these is searched among a few other kinds, because all combinations would take too long. */
const RARE_PEERS = {
  'follower that reaches only the leader': { ...FOLLOWER, isIsolated: true },
  'deposed leader whose disk hangs': { ...FOLLOWER, works: false, pod: 'leads' },
  'stray with its old id': { ...DEAD, pod: 'alone' },
  'stray with a new id': { ...DEAD, pod: 'alone', strayId: parseMemberId('f0') },
} as const satisfies Record<string, Peer>;

const ALL_PEERS = { ...PEERS, ...RARE_PEERS, ...MISLEADING_PEERS };

export type PeerKind = keyof typeof ALL_PEERS;

export const USUAL_KINDS = Object.keys(PEERS).filter((kind): kind is keyof typeof PEERS => kind in PEERS);

export interface Search {
  readonly kinds: readonly PeerKind[];
  readonly maxPeers: number;
  /** The metrics have the member list, as from etcd 3.6 on. */
  readonly hasExactList: boolean;
  /** The leader works, but its metrics are blocked, or its eviction has been allowed. */
  readonly leader?: 'silent' | 'reserved';
}

interface Member extends Peer {
  readonly kind: PeerKind | 'leader';
  readonly id: MemberId;
  readonly name: string;
}

export interface SearchResult {
  readonly reviews: number;
  /** The allowed deletions that cost the quorum, those in the smallest clusters first. */
  readonly losses: readonly string[];
}

/** Requests the eviction of each member that a quorum needs, with and without a stored status. */
export async function searchLosses(search: Search): Promise<SearchResult> {
  const losses: string[] = [];
  let reviews = 0;
  for (const peers of listClusters(search)) {
    const members = listMembers(peers, search);
    const requests = listNeededMembers(members, search).flatMap((target) => [
      { target, hasStatus: true },
      { target, hasStatus: false },
    ]);
    reviews += requests.length;
    for (const { target, hasStatus } of requests) {
      const reason = await findAllowReason(members, target, { ...search, hasStatus });
      const stored = hasStatus ? '' : ', without a status';
      if (reason !== null) losses.push(`${target.kind} is ${reason}${stored}. Peers: ${peers.join(' + ')}`);
    }
  }
  return { reviews, losses };
}

/** Requests the eviction of each broken voter that the others can spare, and returns the denials. */
export async function searchBlockedRepairs(search: Search): Promise<{ reviews: number; denials: readonly string[] }> {
  const denials: string[] = [];
  let reviews = 0;
  for (const peers of listClusters(search)) {
    const members = listMembers(peers, search);
    const targets = keepsQuorum(members, null, search) ? members.filter(({ works }) => !works) : [];
    reviews += targets.length;
    for (const target of targets) {
      const reason = await findAllowReason(members, target, { ...search, hasStatus: true });
      if (reason === null) denials.push(`${target.kind} is denied. Peers: ${peers.join(' + ')}`);
    }
  }
  return { reviews, denials };
}

function* listClusters({ kinds, maxPeers }: Search): Generator<readonly PeerKind[]> {
  for (let size = 1; size <= maxPeers; size += 1) yield* listCombinations(kinds, size);
}

function* listCombinations(kinds: readonly PeerKind[], size: number): Generator<readonly PeerKind[]> {
  if (size === 0) return yield [];
  for (const [index, kind] of kinds.entries()) {
    for (const rest of listCombinations(kinds.slice(index), size - 1)) yield [kind, ...rest];
  }
}

const IDS = Array.from({ length: 9 }, (_, index) => parseMemberId(`${index + 1}0`));

function listMembers(peers: readonly PeerKind[], search: Search): readonly Member[] {
  const leader: Peer = { ...FOLLOWER, pod: search.leader === 'silent' ? 'silent' : 'leads' };
  return ['leader' as const, ...peers].map((kind, index) => {
    const id = IDS[index];
    if (id === undefined) throw new Error(`no id for member ${index}`);
    return { ...(kind === 'leader' ? leader : ALL_PEERS[kind]), kind, id, name: `etcd-${index}` };
  });
}

/** True if etcd works without the target, and without the leader if that is reserved. */
function keepsQuorum(members: readonly Member[], target: Member | null, { leader }: Search): boolean {
  const voters = members.filter(({ role }) => role === 'voter');
  const working = voters.filter((member) => member.works && member !== target);
  const losesLeader = leader === 'reserved' || target?.kind === 'leader';
  const electors = losesLeader ? working.filter(({ kind, isIsolated }) => kind !== 'leader' && !isIsolated) : working;
  return electors.length > voters.length / 2;
}

/** Returns one member of each kind that has a pod, and without which the quorum would end. */
function listNeededMembers(members: readonly Member[], search: Search): readonly Member[] {
  if (!keepsQuorum(members, null, search)) return [];
  const needed = members.filter((member) => hasPod(member) && !keepsQuorum(members, member, search));
  return needed.filter((member, index) => needed[index - 1]?.kind !== member.kind);
}

function hasPod({ pod }: Peer): boolean {
  return pod !== 'missing' && pod !== 'none';
}

const LEADER_RESERVATION: Reservation = {
  pod: 'etcd-0',
  isForTarget: false,
  ageMs: 0,
  reason: 'Spared',
  handOffTo: null,
};

const EVICTION = buildCluster(parse('evict voters=(a) target=a')).situation;

async function findAllowReason(
  members: readonly Member[],
  target: Member,
  { hasExactList, leader, hasStatus }: Search & { readonly hasStatus: boolean },
): Promise<string | null> {
  const replicas = members.filter(({ pod }) => pod !== 'none').length;
  const voters = Math.min(replicas, members.filter(({ role }) => role === 'voter').length);
  const situation: Situation = {
    ...EVICTION,
    target: { ...EVICTION.target, name: target.name },
    guards: EVICTION.guards.map((guard) => ({ ...guard, access: BY_METRICS, ...(hasStatus && { voters }) })),
    reservations: leader === 'reserved' ? [LEADER_RESERVATION] : [],
    pods: members
      .filter(hasPod)
      .map(({ name }) => ({ name, address: `${name}:2381`, hosts: [name], terminating: false, cordoned: false })),
  };
  const readPod: ReadPod = (pod, round) => {
    const member = members.find(({ name }) => name === pod);
    if (member === undefined || member.pod === 'silent') return REFUSED;
    if (member.pod === 'alone')
      return { ok: true, value: buildStrayMetrics(member.strayId ?? member.id, hasExactList) };
    if (round === 'readIfHealthy' && !member.works) return UNHEALTHY;
    return { ok: true, value: buildMetrics(member, members, hasExactList) };
  };
  const lastPods = new Map(hasStatus ? members.map(({ id, name }) => [id, name]) : []);
  const { verdict } = await reviewByMetrics(situation, readPod, { lastPods, readSize: async () => replicas });
  return verdict.kind === 'allow' ? verdict.reason : null;
}

function buildMetrics(member: Member, members: readonly Member[], hasExactList: boolean): MemberMetrics {
  const peers = members.filter((other) => other !== member && other.link !== 'untried');
  const isLinkCut = (other: Member) =>
    [member, other].some(({ isIsolated }) => isIsolated) && [member, other].every(({ kind }) => kind !== 'leader');
  // A hanging disk closes no connection.
  const hasNetwork = member.works || member.pod === 'leads';
  const isConnected = (other: Member) => hasNetwork && other.link === 'connected' && !isLinkCut(other);
  // A removed member that still runs has not learned of its removal.
  const known = members.filter((other) => other.role !== 'removed' || other === member);
  return {
    id: member.id,
    isLeader: member.pod === 'leads',
    hasLeader: member.pod !== 'leaderless',
    isLearner: (member.role === 'learner') !== (member.mistakesRole === true),
    raftIndex: 100n,
    appliedIndex: 100n,
    members: hasExactList ? known.map(({ id }) => id) : null,
    connectedPeers: peers.flatMap((other) => (isConnected(other) ? other.id : [])),
    disconnectedPeers: peers.flatMap((other) => (isConnected(other) ? [] : other.id)),
  };
}
