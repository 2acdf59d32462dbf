import { parseMemberId, type MemberId } from '../../src/decision/member-id.ts';
import { getQuorumSize } from '../../src/decision/cluster-view.ts';
import type { Answer, ListedMember, ProofAnswer, StatusAnswer } from '../../src/decision/situation.ts';
import { buildMoveLeaderError, type EtcdCluster, type MemberEndpoint } from '../../src/etcd/types.ts';
import type { Cause } from '../../src/decision/cause.ts';

/** The etcd calls that a test can inspect or delay. */
export type FakeCall = 'ask' | 'prove' | 'moveLeader';

/** What happens to a MoveLeader request. */
export type MoveBehaviour =
  | 'moves'
  /** The leader refuses, and goes on leading. */
  | 'fails'
  /** The request gets no response, and the leader stays. */
  | 'hangs'
  /** Leadership moves, but the answer never arrives. */
  | 'losesItsAnswer'
  /** The request succeeds, but the leader stays. */
  | 'ignores';

/** One member; its fields may be changed between calls. */
export interface FakeMember {
  readonly pod: string;
  readonly id: MemberId;
  readonly learner: boolean;
  /** Its process runs and takes part in the cluster. */
  running: boolean;
  /** How it responds while it runs. A member that does not run refuses connections. */
  reach: 'answers' | 'hangs' | 'forbids' | 'servesNoRead';
  lagEntries: number;
  /** The number of writes that it has seen beyond the others' Status, because it answers later. */
  laterEntries?: number;
  /** The member reports the Status of a separate cluster. */
  isAlone?: true;
  /** The leader that it reports, if that differs from the real one. */
  names: MemberId | null | undefined;
}

const CLUSTER_ID = 'c1';
const RAFT_INDEX = 1_000_000n;

const NOT_LEADER: Cause = { kind: 'Other', text: 'not leader' };
const NOT_FOR_LEARNER: Cause = { kind: 'Other', text: 'rpc not supported for learner' };
const FORBIDDEN: Cause = { kind: 'UserMissing', method: 'Status', user: null };

/**
 * An in-memory implementation of EtcdCluster. It has no leader without a quorum of running voters. If the leader stops,
 * the first running voter takes over. test/integration/fake-etcd.test.ts compares its answers with those of the real
 * client.
 */
export class FakeEtcd implements EtcdCluster {
  readonly members: readonly FakeMember[];
  readonly calls: FakeCall[] = [];
  /** Pods that leadership was moved to, in order. */
  readonly moves: string[] = [];
  closed = 0;
  /** If true, the member list includes peer URLs, which printed commands can use. */
  listsPeerUrls = false;
  /** Authentication is on, in a version that answers Status without a user. */
  hasAuthentication = false;
  /** The error of a member that forbids requests. */
  failure: Cause = FORBIDDEN;
  whenMoved: MoveBehaviour = 'moves';
  /** The alarms that every member reports. */
  alarms: Partial<Pick<StatusAnswer, 'corrupt' | 'hasCorruptAlarmWithoutMember' | 'noSpace'>> = {};
  /** Awaited before a call looks at the cluster, and again before its answer is delivered. */
  hold: (call: FakeCall, at: 'start' | 'end') => Promise<void> | void = () => undefined;
  #leader: MemberId | null;

  /** The first pod leads. */
  constructor(pods: readonly string[], learners: readonly string[] = []) {
    this.members = [...pods, ...learners].map((pod, index) => ({
      pod,
      id: parseMemberId((0xa1 + index).toString(16)),
      learner: learners.includes(pod),
      running: true,
      reach: 'answers',
      lagEntries: 0,
      names: undefined,
    }));
    this.#leader = this.members[0]?.id ?? null;
  }

  get leader(): string | null {
    return this.members.find(({ id }) => id === this.#getCurrentLeader())?.pod ?? null;
  }

  member(pod: string): FakeMember {
    const found = this.members.find((member) => member.pod === pod);
    if (found === undefined) throw new Error(`the fake cluster has no ${pod}`);
    return found;
  }

  setLeader(pod: string): void {
    this.#leader = this.member(pod).id;
  }

  stop(pod: string): void {
    this.member(pod).running = false;
  }

  start(pod: string): void {
    this.member(pod).running = true;
  }

  /** True if a quorum of voters is running. */
  hasQuorum(): boolean {
    const voters = this.members.filter(({ learner }) => !learner);
    return voters.filter(({ running }) => running).length >= getQuorumSize(voters.length);
  }

  async ask(endpoints: readonly MemberEndpoint[], withinMs: number): Promise<ReadonlyMap<string, Answer>> {
    const buildAnswer = (endpoint: MemberEndpoint): Answer => this.#buildAnswer(endpoint, withinMs);
    return this.#runRound('ask', endpoints, withinMs, buildAnswer);
  }

  async prove(endpoints: readonly MemberEndpoint[], withinMs: number): Promise<ReadonlyMap<string, ProofAnswer>> {
    const buildAnswer = (endpoint: MemberEndpoint): ProofAnswer => this.#buildProof(endpoint, withinMs);
    return this.#runRound('prove', endpoints, withinMs, buildAnswer);
  }

  async moveLeader(leader: MemberEndpoint, to: MemberId, withinMs: number): Promise<void> {
    await this.#enter('moveLeader');
    if (this.#findMember(leader)?.learner) throw buildMoveLeaderError('error', leader.pod, NOT_FOR_LEARNER);
    if (this.whenMoved === 'fails') throw buildMoveLeaderError('error', leader.pod, NOT_LEADER);
    if (this.whenMoved !== 'hangs' && this.whenMoved !== 'ignores') {
      const target = this.members.find(({ id }) => id === to);
      if (target === undefined || this.member(leader.pod).id !== this.#getCurrentLeader()) {
        throw buildMoveLeaderError('error', leader.pod, NOT_LEADER);
      }
      this.#leader = to;
      this.moves.push(target.pod);
    }
    if (this.whenMoved === 'hangs' || this.whenMoved === 'losesItsAnswer') {
      await sleep(withinMs);
      throw buildMoveLeaderError('timeout', leader.pod, { kind: 'Timeout', ms: withinMs });
    }
    await this.hold('moveLeader', 'end');
  }

  close(): void {
    this.closed += 1;
  }

  async #enter(call: FakeCall): Promise<void> {
    this.calls.push(call);
    await this.hold(call, 'start');
  }

  async #runRound<T>(
    call: FakeCall,
    endpoints: readonly MemberEndpoint[],
    withinMs: number,
    buildAnswer: (endpoint: MemberEndpoint) => T,
  ): Promise<ReadonlyMap<string, T>> {
    await this.#enter(call);
    const answers = new Map(endpoints.map((endpoint) => [endpoint.pod, buildAnswer(endpoint)]));
    if (endpoints.some((endpoint) => this.#isHanging(endpoint, call))) await sleep(withinMs);
    await this.hold(call, 'end');
    return answers;
  }

  #findMember({ pod, address }: MemberEndpoint): FakeMember | null {
    if (address === null) return null;
    return this.members.find((member) => member.pod === pod) ?? null;
  }

  #isHanging(endpoint: MemberEndpoint, call: FakeCall): boolean {
    const member = this.#findMember(endpoint);
    if (member?.running !== true) return false;
    return member.reach === 'hangs' || (member.reach === 'servesNoRead' && call === 'prove');
  }

  #buildAnswer(endpoint: MemberEndpoint, ms: number): Answer {
    const member = this.#findMember(endpoint);
    if (member?.running !== true) return { kind: 'silent', cause: explainAbsence(endpoint) };
    if (member.reach === 'hangs') return { kind: 'silent', cause: { kind: 'Timeout', ms }, timedOut: true };
    if (member.reach === 'forbids') return { kind: 'error', cause: this.failure };
    return {
      kind: 'status',
      id: member.id,
      clusterId: CLUSTER_ID,
      memberList: member.learner ? null : this.#list(),
      leader: this.#getNamedLeader(member),
      term: 7n,
      raftIndex: RAFT_INDEX + BigInt(member.laterEntries ?? 0),
      appliedIndex: RAFT_INDEX - BigInt(member.lagEntries),
      corrupt: [],
      noSpace: [],
      ...this.alarms,
      ...(member.isAlone && {
        clusterId: member.id,
        leader: member.id,
        memberList: this.#list().filter(({ id }) => id === member.id),
      }),
    };
  }

  #buildProof(endpoint: MemberEndpoint, ms: number): ProofAnswer {
    const member = this.#findMember(endpoint);
    const unserved = { served: false, statusAfterRead: null };
    if (member?.running !== true) return { ...unserved, cause: explainAbsence(endpoint) };
    if (member.learner) return { ...unserved, cause: NOT_FOR_LEARNER };
    if (this.#isHanging(endpoint, 'prove') || this.#getCurrentLeader() === null)
      return { ...unserved, cause: { kind: 'Timeout', ms } };
    if (member.reach === 'forbids') return { served: true, statusAfterRead: null, cause: this.failure };
    const leader = this.#getNamedLeader(member);
    return {
      served: true,
      statusAfterRead: { id: member.id, clusterId: CLUSTER_ID, leader, raftIndex: RAFT_INDEX },
      cause: null,
      ...(this.hasAuthentication && { lackedUser: true }),
    };
  }

  #list(): readonly ListedMember[] {
    return this.members.map(({ id, pod, learner }) => ({
      id,
      name: pod,
      learner,
      ...(this.listsPeerUrls && { peerUrls: [`http://${pod}.etcd:2380`] }),
      clientAddresses: [getAddress(pod)],
      hosts: [`${pod}.etcd`],
    }));
  }

  #getNamedLeader(member: FakeMember): MemberId | null {
    return member.names === undefined ? this.#getCurrentLeader() : member.names;
  }

  #getCurrentLeader(): MemberId | null {
    if (!this.hasQuorum()) return null;
    const leads = this.members.find(({ id }) => id === this.#leader);
    if (leads?.running !== true) {
      this.#leader = this.members.find(({ running, learner }) => running && !learner)?.id ?? null;
    }
    return this.#leader;
  }
}

/** Where the fake cluster's member of this pod serves clients. */
export function getAddress(pod: string): string {
  return `${pod}.etcd:2379`;
}

function explainAbsence({ address }: MemberEndpoint): Cause {
  return { kind: address === null ? 'NoAddress' : 'ConnectionRefused' };
}

function sleep(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, ms));
}
