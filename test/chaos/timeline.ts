import type { Event, EventOf } from './history.ts';

/** What is known of a member from a moment on. */
interface MemberState {
  readonly t: number;
  readonly running: boolean;
  readonly paused: boolean;
  readonly cut: boolean;
  readonly slowed: boolean;
  /** It was told to end. */
  readonly ending: boolean;
  /** The leader according to this member. */
  readonly leader: string | null;
  /** How many processes it has had. */
  readonly starts: number;
}

const UNKNOWN: MemberState = {
  t: Number.NEGATIVE_INFINITY,
  running: false,
  paused: false,
  cut: false,
  slowed: false,
  ending: false,
  leader: null,
  starts: 0,
};

type MemberEvent = EventOf<'process'> | EventOf<'link'> | EventOf<'belief'>;

/** Answers questions about the members' states over time. The history may be in any order. */
export class Timeline {
  readonly #members = new Map<string, MemberState[]>();
  readonly #voters: EventOf<'voters'>[] = [];
  readonly #replicas: EventOf<'replica'>[] = [];

  constructor(events: readonly Event[]) {
    for (const event of sortByTime(events)) {
      if (event.kind === 'process' || event.kind === 'link' || event.kind === 'belief') {
        this.#change(event);
      } else if (event.kind === 'voters') this.#voters.push(event);
      else if (event.kind === 'replica') this.#replicas.push(event);
    }
  }

  /** Returns all sets of voters that were possible between `from` and `to`. */
  listVotersWithin(from: number, to: number): readonly (readonly string[])[] {
    return sliceByTime(this.#voters, from, to).flatMap(({ sets }) => sets);
  }

  /** True if at some moment the member ran, was reachable and knew a leader. Otherwise nobody can have relied on it. */
  wasUseful(member: string, from: number, to: number): boolean {
    return this.#listStates(member, from, to).some(isUseful);
  }

  /** True if the member ran, was reachable without delay and knew a leader for the whole time. */
  wasHealthy(member: string, from: number, to: number): boolean {
    const states = this.#listStates(member, from, to);
    return states.length > 0 && states.every((state) => isUseful(state) && !state.slowed && !state.ending);
  }

  /** True if the member was restarted after `since`, and knew a leader no later than `by`. */
  isBack(member: string, since: number, by: number): boolean {
    const before = this.#listStates(member, since, since)[0] ?? UNKNOWN;
    return this.#listStates(member, since, by).some((state) => state.starts > before.starts && isUseful(state));
  }

  /**
   * Lists the leaders that a quorum of running or paused voters agreed on during this time, in order. Null stands for a
   * period without one.
   */
  listConfirmedWithin(voters: readonly string[], from: number, to: number): readonly (string | null)[] {
    const moments = voters.flatMap((member) => this.#listStates(member, from, to).map((s) => s.t));
    const during = [from, ...moments.filter((moment) => moment > from)].toSorted((a, b) => a - b);
    return [...new Set(during)].map((moment) => this.#getConfirmedLeader(voters, moment));
  }

  /** Whether this replica ran undisturbed all the time. */
  wasReplicaHealthy(replica: number, from: number, to: number): boolean {
    const own = this.#replicas.filter((event) => event.replica === replica);
    const states = sliceByTime(own, from, to).map(({ state }) => state);
    return states.length > 0 && states.every((state) => state === 'started' || state === 'resumed');
  }

  #getConfirmedLeader(voters: readonly string[], moment: number): string | null {
    const votes = new Map<string, number>();
    for (const member of voters) {
      const state = this.#listStates(member, moment, moment)[0] ?? UNKNOWN;
      if (state.running && state.leader !== null) {
        votes.set(state.leader, (votes.get(state.leader) ?? 0) + 1);
      }
    }
    const quorum = Math.floor(voters.length / 2) + 1;
    const [winner] = [...votes].find(([, count]) => count >= quorum) ?? [];
    // Followers keep naming a dead leader for one election timeout.
    if (winner === undefined || this.#listStates(winner, moment, moment)[0]?.running !== true) {
      return null;
    }
    return winner;
  }

  #listStates(member: string, from: number, to: number): readonly MemberState[] {
    return sliceByTime(this.#members.get(member) ?? [], from, to);
  }

  #change(event: MemberEvent): void {
    const states = this.#members.get(event.member) ?? [];
    states.push(applyEvent(states.at(-1) ?? UNKNOWN, event));
    this.#members.set(event.member, states);
  }
}

/** Events with the same time keep the order in which they were recorded. */
export function sortByTime(events: readonly Event[]): readonly Event[] {
  return events.toSorted((a, b) => a.t - b.t);
}

/** Returns the entry that was current at `from`, and the later ones until `to`. */
function sliceByTime<T extends { readonly t: number }>(sorted: readonly T[], from: number, to: number): readonly T[] {
  const next = findFirstAfter(sorted, from);
  const states: T[] = sorted.slice(Math.max(0, next - 1), next);
  for (let at = next; at < sorted.length; at += 1) {
    const state = sorted[at];
    if (state === undefined || state.t > to) break;
    states.push(state);
  }
  return states;
}

function findFirstAfter(sorted: readonly { readonly t: number }[], moment: number): number {
  let [low, high] = [0, sorted.length];
  while (low < high) {
    const middle = (low + high) >> 1;
    if ((sorted[middle]?.t ?? Infinity) <= moment) low = middle + 1;
    else high = middle;
  }
  return low;
}

function isUseful({ running, paused, cut, leader }: MemberState): boolean {
  return running && !paused && !cut && leader !== null;
}

function applyEvent(state: MemberState, event: MemberEvent): MemberState {
  const { t } = event;
  if (event.kind === 'belief') return { ...state, t, leader: event.leader };
  if (event.kind === 'process') return { ...state, t, ...applyProcessEvent(state, event.state) };
  switch (event.state) {
    case 'cut':
    case 'joined':
      return { ...state, t, cut: event.state === 'cut' };
    case 'slowed':
    case 'freed':
      return { ...state, t, slowed: event.state === 'slowed' };
  }
}

function applyProcessEvent({ starts }: MemberState, state: EventOf<'process'>['state']): Partial<MemberState> {
  switch (state) {
    case 'started':
      return { running: true, paused: false, ending: false, leader: null, starts: starts + 1 };
    case 'ending':
      return { ending: true };
    case 'ended':
      return { running: false, paused: false, leader: null };
    case 'paused':
      return { paused: true };
    case 'resumed':
      return { paused: false };
  }
}
