import { addMember, readMemberList, removeMember, type Etcdctl } from '../harness/etcd/member-list.ts';
import { until } from '../harness/processes/until.ts';
import { etcdctl, type EtcdClients } from './clients.ts';
import type { History } from './history.ts';
import type { Member } from './member.ts';
import type { Pods } from './pods.ts';

/** The timeout of each step. A removal must succeed, or the cluster stays larger than it was. */
const WITHIN_MS = { add: 25_000, promote: 20_000, remove: 60_000 } as const;

type VoterSets = readonly (readonly string[])[];

/** Changes etcd's member list, like an administrator who scales the cluster or replaces members. */
export class Membership {
  readonly #members: readonly Member[];
  readonly #history: History;
  readonly #pods: Pods;
  readonly #clients: EtcdClients;
  readonly #spare: (number: number) => Promise<Member | undefined>;
  /** The members in etcd's member list. */
  #listed: readonly Member[] = [];
  /** The possible sets of voters. There are several during a membership change. */
  #voters: VoterSets;
  #grown = 0;
  #adding = 0;

  constructor(init: {
    /** The initial members. */
    readonly members: readonly Member[];
    readonly history: History;
    readonly pods: Pods;
    readonly clients: EtcdClients;
    /** Returns an unused member, or undefined if there is none left. */
    readonly getSpare: (number: number) => Promise<Member | undefined>;
  }) {
    this.#members = init.members;
    this.#history = init.history;
    this.#pods = init.pods;
    this.#clients = init.clients;
    this.#spare = init.getSpare;
    this.#voters = [init.members.map(({ name }) => name)];
    this.#list(init.members);
    this.#recordVoters(this.#voters);
  }

  /**
   * True while a member is being added. No member may restart then, because etcd rejects the addition until all voters
   * have been connected for 5 s.
   */
  get adding(): boolean {
    return this.#adding > 0;
  }

  /** Adds a learner and promotes it after a while. Returns the function that removes it. */
  async grow(learnerMs: number): Promise<() => Promise<void>> {
    const member = await this.#spare(this.#grown);
    if (member === undefined) throw new Error('there is no place for another member');
    this.#grown += 1;
    const id = await this.#add(member, WITHIN_MS.add, '--learner');
    member.initialState = 'existing';
    await this.#pods.add(member);
    const promoted = sleep(learnerMs).then(() => this.#promote(member, id));
    return async () => {
      await promoted.catch((error: unknown) => this.#recordError(error));
      await this.#remove(member, id);
      this.#pods.retire(member);
    };
  }

  /** Takes a member off the list, if it is there. */
  async leave(member: Member): Promise<void> {
    const list = await until('the member list', () => readMemberList(this.#ctl), {
      timeoutMs: WITHIN_MS.remove,
    });
    const listed = list.find(({ peerUrl }) => peerUrl === member.peerUrl);
    if (listed !== undefined) await this.#remove(member, listed.id);
  }

  /**
   * Removes the member and adds it again, as charts' start scripts do for an empty directory. An empty member must not
   * keep its id, because it has forgotten its votes.
   */
  async replace(member: Member): Promise<void> {
    await member.wipe();
    await this.leave(member);
    await this.#change(withVoter(member), () => this.#add(member, WITHIN_MS.remove));
  }

  /** Raises NOSPACE through etcd's API, because filling the quota would take minutes. */
  async raiseNoSpace(member: Member): Promise<void> {
    const { id } = member;
    if (id === undefined) throw new Error(`${member.name} has no id yet`);
    await this.#clients
      .getClient(member)
      .maintenance.alarm(
        { action: 'Activate', memberID: BigInt(`0x${id}`).toString(), alarm: 'Nospace' },
        { deadline: Date.now() + 2_000 },
      );
  }

  /** Returns the new member's id. */
  async #add(member: Member, timeoutMs: number, ...flags: readonly string[]): Promise<string> {
    this.#adding += 1;
    try {
      const add = (): Promise<string | undefined> => addMember(this.#ctl, member, ...flags);
      const id = await until('member add', add, { timeoutMs, intervalMs: 500 });
      this.#list([...this.#listed.filter((one) => one !== member), member]);
      return id;
    } finally {
      this.#adding -= 1;
    }
  }

  async #promote(member: Member, id: string): Promise<void> {
    const promote = async (): Promise<true> => {
      try {
        await this.#ctl('member', 'promote', id);
      } catch (error) {
        // An earlier attempt may have succeeded although its response was lost.
        if (!/can only promote a learner/.test(String(error))) throw error;
      }
      return true;
    };
    await this.#change(withVoter(member), () =>
      until('member promote', promote, { timeoutMs: WITHIN_MS.promote, intervalMs: 500 }),
    );
  }

  async #remove(member: Member, id: string): Promise<void> {
    const without = (voters: readonly string[]): readonly string[] => voters.filter((name) => name !== member.name);
    const remove = async (): Promise<true> => {
      await removeMember(this.#ctl, id);
      return true;
    };
    await this.#change(without, () => until('member remove', remove, { timeoutMs: WITHIN_MS.remove, intervalMs: 500 }));
    this.#list(this.#listed.filter((one) => one !== member));
  }

  /** Both sets of voters are possible until the change is done, and stay so if it fails. */
  async #change(change: (voters: readonly string[]) => readonly string[], work: () => Promise<unknown>): Promise<void> {
    this.#recordVoters([...this.#voters, ...this.#voters.map(change)]);
    await work();
    this.#recordVoters(this.#voters.map(change));
  }

  #recordVoters(sets: VoterSets): void {
    this.#voters = [...new Map(sets.map((set) => [set.join(), set])).values()];
    this.#history.add({ kind: 'voters', sets: this.#voters.map((set) => [...set]) });
  }

  /** An empty member must be started with the current member list. */
  #list(members: readonly Member[]): void {
    this.#listed = members;
    const initialCluster = members.map(({ name, peerUrl }) => `${name}=${peerUrl}`).join(',');
    for (const member of members) member.initialCluster = initialCluster;
  }

  readonly #ctl: Etcdctl = (...args) =>
    etcdctl(
      this.#members.filter(({ active }) => active),
      ...args,
    );

  #recordError(error: unknown): void {
    this.#history.add({ kind: 'trouble', message: `grow: ${describeError(error)}` });
  }
}

function withVoter({ name }: Member): (voters: readonly string[]) => readonly string[] {
  return (voters) => [...voters.filter((one) => one !== name), name].toSorted();
}

/** Includes the error's cause, which says why a step timed out. */
export function describeError(error: unknown): string {
  if (!(error instanceof Error)) return String(error);
  const why = error.cause instanceof Error ? `: ${error.cause.message}` : '';
  return `${error.message}${why}`.slice(0, 800);
}

function sleep(ms: number): Promise<void> {
  return new Promise((resolve) => void setTimeout(resolve, ms));
}
