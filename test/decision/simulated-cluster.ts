import { parseMemberId, type MemberId } from '../../src/decision/member-id.ts';
import type { ListedMember, PodFacts, ProofAnswer } from '../../src/decision/situation.ts';
import type { Answer } from '../../src/decision/situation.ts';

/** Numbers from a seed, the same on every machine (mulberry32). */
export class SeededRandom {
  #state: number;

  constructor(seed: number) {
    this.#state = seed;
  }

  /** A whole number from 0 to n - 1. */
  below(n: number): number {
    this.#state = (this.#state + 0x6d2b79f5) | 0;
    let t = Math.imul(this.#state ^ (this.#state >>> 15), 1 | this.#state);
    t = (t + Math.imul(t ^ (t >>> 7), 61 | t)) ^ t;
    return Math.floor((((t ^ (t >>> 14)) >>> 0) / 2 ** 32) * n);
  }

  oneIn(n: number): boolean {
    return this.below(n) === 0;
  }

  pick<T>(from: readonly T[]): T {
    const found = from[this.below(from.length)];
    if (found === undefined) throw new Error('nothing to pick from');
    return found;
  }

  shuffle<T>(all: readonly T[]): T[] {
    return all
      .map((value) => ({ value, at: this.below(1 << 30) }))
      .sort((a, b) => a.at - b.at)
      .map(({ value }) => value);
  }
}

/** A raft member, as far as leadership goes, together with the pod that runs it. */
export interface Member {
  readonly index: number;
  readonly id: MemberId;
  readonly pod: string;
  /** Changes when the pod is made anew; null while there is none. */
  uid: string | null;
  terminating: boolean;
  up: boolean;
  /** Stopped, but with all that it knew: it answers nobody. */
  paused: boolean;
  term: number;
  names: MemberId | null;
  /** Members of one group reach each other. */
  group: number;
  /** The members of its group that it does not reach, by index, each with the moment since which. */
  readonly cutSince: Map<number, number>;
  /** The moment since which it could be of no use to the cluster; null while it is. */
  uselessSince: number | null;
  /** The last moment at which it could answer. */
  activeAt: number;
  /** Its data has gone with its pod. */
  empty: boolean;
  /** The moment since which its disk stalls: it answers Status, and serves no read. Null while the disk works. */
  stalledSince: number | null;
}

/** How a member became the leader. */
interface Election {
  readonly moment: number;
  readonly by: 'cluster' | 'guard';
}

export const CLUSTER_ID = 'c1d2';

/** The group of a leader that sends nothing, because it waits for its disk. */
export const STALLED_GROUP = 3;

/** For how many moments a member counts a peer as connected that it no longer reaches. */
export const CONNECTION_TIMEOUT = 15;

/** A cluster of voters: who is up, who reaches whom, who follows whom. Events are numbered moments. */
export class SimulatedCluster {
  readonly members: readonly Member[];
  readonly quorum: number;
  readonly elections = new Map<number, Election>();
  moment = 0;
  #uids = 0;
  /** The last moment at which two members reached each other, by the index of each. */
  readonly #reachedAt: number[][] = [];

  constructor(voters: number) {
    this.quorum = Math.floor(voters / 2) + 1;
    this.members = Array.from({ length: voters }, (_, index) => ({
      index,
      id: parseMemberId(`${(index + 10).toString(16)}0`),
      pod: `etcd-${index}`,
      uid: this.#nextUid(),
      terminating: false,
      up: true,
      paused: false,
      term: 1,
      names: null,
      group: 0,
      cutSince: new Map(),
      uselessSince: null,
      activeAt: 0,
      empty: false,
      stalledSince: null,
    }));
    const [first] = this.members;
    if (first !== undefined) this.elect(first, 'cluster');
  }

  getMember(pod: string): Member {
    const found = this.members.find((member) => member.pod === pod);
    if (found === undefined) throw new Error(`no member for ${pod}`);
    return found;
  }

  /** Returns the real leader: it claims to lead, and a quorum follows it. */
  findLeader(): Member | null {
    const claiming = this.members.filter((member) => this.#isLeading(member));
    return claiming.sort((a, b) => b.term - a.term)[0] ?? null;
  }

  #isLeading(member: Member): boolean {
    return isActive(member) && member.names === member.id && this.#listFollowers(member).length >= this.quorum;
  }

  #listFollowers(leader: Member): readonly Member[] {
    return this.members.filter((member) => canReach(member, leader) && isActive(member) && member.term <= leader.term);
  }

  /** Records which members are available. Call it after every event. */
  tick(): void {
    this.moment += 1;
    const leader = this.findLeader();
    for (const member of this.members) {
      const useful = leader !== null && isActive(member) && canReach(member, leader);
      if (useful) member.uselessSince = null;
      else member.uselessSince ??= this.moment;
      if (isActive(member)) member.activeAt = this.moment;
    }
  }

  /** Records which members reach each other. Only `seemsConnected` needs that. */
  recordConnections(): void {
    for (const member of this.members) {
      const reachedAt = (this.#reachedAt[member.index] ??= []);
      for (const peer of this.members) if (areConnected(member, peer)) reachedAt[peer.index] = this.moment;
    }
  }

  // ---- what the cluster does ----

  elect(candidate: Member, by: Election['by']): boolean {
    const around = this.members.filter((m) => isActive(m) && canReach(m, candidate));
    if (!isActive(candidate) || around.length < this.quorum) return false;
    const term = Math.max(...around.map((member) => member.term)) + 1;
    for (const member of around) {
      member.term = term;
      member.names = candidate.id;
    }
    this.elections.set(term, { moment: this.moment, by });
    return true;
  }

  heartbeat(): void {
    const leader = this.findLeader();
    if (leader === null) return;
    for (const member of this.#listFollowers(leader)) {
      member.term = leader.term;
      member.names = leader.id;
    }
  }

  /** Notices that its leader is gone; an old leader, that it has no quorum. */
  timeOut(member: Member): void {
    const named = this.members.find(({ id }) => id === member.names);
    if (named === undefined || !isActive(member)) return;
    // A leader that waits for its disk notices nothing.
    if (named === member && member.stalledSince !== null && member.group === STALLED_GROUP) return;
    const hears = named === member ? this.#isLeading(member) : isActive(named) && canReach(member, named);
    if (!hears) member.names = null;
  }

  moveLeader(from: Member, to: Member): boolean {
    if (this.findLeader() !== from || !isActive(to) || !canReach(from, to)) return false;
    return this.elect(to, 'guard');
  }

  /** Does what a leader does on SIGTERM. etcd knows nothing of reservations, so `to` may be about to go too. */
  transferOnShutdown(from: Member, to: Member): boolean {
    return this.findLeader() === from && from !== to && areConnected(from, to) && this.elect(to, 'cluster');
  }

  /** Cuts each link between two followers. Each of them still reaches the leader. */
  isolateFollowers(): void {
    const leader = this.findLeader();
    const followers = this.members.filter((member) => leader !== null && member !== leader);
    for (const { cutSince } of followers) {
      for (const { index } of followers) cutSince.set(index, cutSince.get(index) ?? this.moment);
    }
  }

  stop(member: Member): void {
    member.up = false;
    member.names = null;
  }

  /** A new pod with the old data. */
  recreate(member: Member): void {
    member.uid = this.#nextUid();
    member.terminating = false;
  }

  #nextUid(): string {
    this.#uids += 1;
    return `uid-${this.#uids}`;
  }

  // ---- what a guard sees of it ----

  podFacts(): PodFacts[] {
    return this.members
      .filter(({ uid }) => uid !== null)
      .map(({ pod, terminating }) => ({
        name: pod,
        address: `${pod}:2379`,
        hosts: [pod],
        terminating,
        cordoned: false,
      }));
  }

  status(member: Member): Answer {
    if (!isActive(member)) return { kind: 'silent', cause: { kind: 'ConnectionRefused' } };
    return {
      kind: 'status',
      id: member.id,
      clusterId: CLUSTER_ID,
      memberList: this.#list(),
      leader: member.names,
      term: BigInt(member.term),
      raftIndex: 100n,
      appliedIndex: 100n,
      corrupt: [],
      noSpace: [],
    };
  }

  #list(): readonly ListedMember[] {
    return this.members.map(({ id, pod }) => ({
      id,
      name: pod,
      learner: false,
      clientAddresses: [`${pod}:2379`],
      hosts: [pod],
    }));
  }

  /** A read is served if its leader has a quorum of its own term at that moment. */
  isServing(member: Member): boolean {
    if (member.stalledSince !== null) return false;
    const leader = this.members.find(({ id }) => id === member.names);
    if (leader === undefined || !isActive(member) || !canReach(member, leader)) return false;
    return this.#isLeading(leader) && leader.term === member.term;
  }

  /** True if the member's metrics show the peer as connected. */
  seemsConnected(member: Member, peer: Member): boolean {
    const reachedAt = this.#reachedAt[member.index]?.[peer.index] ?? 0;
    return this.moment - reachedAt <= CONNECTION_TIMEOUT;
  }

  getStatusAfterRead(member: Member): ProofAnswer['statusAfterRead'] {
    const status = this.status(member);
    if (status.kind !== 'status') return null;
    return {
      id: status.id,
      clusterId: status.clusterId,
      leader: status.leader,
      raftIndex: status.raftIndex,
    };
  }
}

export function isActive({ up, paused }: Member): boolean {
  return up && !paused;
}

/** In runs with readiness probes, those of every second member always fail. */
export function isReady(member: Member): boolean {
  return isActive(member) && member.index % 2 === 0;
}

function areConnected(a: Member, b: Member): boolean {
  return isActive(a) && isActive(b) && canReach(a, b);
}

function canReach(a: Member, b: Member): boolean {
  return a.group === b.group && (a === b || !a.cutSince.has(b.index));
}
