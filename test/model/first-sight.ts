import type { Model, Step } from './explore.ts';

/**
 * A model of how an EtcdGuard with `unknown: AllowUntilSeen` comes into force, small enough to explore exhaustively. It
 * has several reviews of one pod, each by its own replica, and the status reconciler. Their reads, etcd requests and
 * writes are separate steps, in any order. Whether etcd is reachable may differ by replica and change at any time.
 */

/** Parts that can be left out, to see what each is there for. */
export interface Parts {
  /** A review that sees the first quorum writes that down before it answers. */
  readonly recordsFirst: boolean;
  /** An unchecked deletion is recorded only by compare-and-swap. */
  readonly swaps: boolean;
  /** ... also where the pod has an entry from before. */
  readonly entersAnew: boolean;
}

export const FULL_DESIGN: Parts = { recordsFirst: true, swaps: true, entersAnew: true };

interface Review {
  readonly stage: 'reads' | 'asks' | 'records' | 'enters';
  /** The status had the time of the first quorum when it was read. */
  readonly seen: boolean;
  readonly hasEntry: boolean;
  /** The status is still the one that was read. */
  readonly fresh: boolean;
  /** An earlier review had already answered on the basis of a quorum. */
  readonly isLater: boolean;
}

export interface State {
  readonly seen: boolean;
  readonly hasEntry: boolean;
  /** Some review has answered on the basis of a quorum. */
  readonly answered: boolean;
  readonly reviews: readonly (Review | null)[];
  readonly wrong: string | null;
}

const START: State = {
  seen: false,
  hasEntry: false,
  answered: false,
  reviews: [null, null, null],
  wrong: null,
};

export function firstSight(parts: Parts): Model<State> {
  return {
    start: START,
    listSteps: (state) => [
      ...state.reviews.flatMap((_, slot) => listSteps(state, parts, slot)),
      ...(state.seen ? [] : [{ label: 'the keeper sees a quorum', next: withChange(state, { seen: true }) }]),
    ],
    key: (state) => JSON.stringify({ ...state, reviews: state.reviews.map(text).sort() }),
    findViolation: ({ wrong }) => wrong,
  };
}

interface Turn {
  readonly state: State;
  readonly parts: Parts;
  readonly review: Review;
  /** The state after it, with what has become of the review. */
  readonly to: (review: Review | null, from?: State) => State;
}

type Moves = Readonly<Record<string, State>>;

const STAGES: Readonly<Record<Review['stage'], (turn: Turn) => Moves>> = {
  reads({ state: { seen, hasEntry }, review, to }) {
    return { reads: to({ ...review, stage: 'asks', seen, hasEntry, fresh: true }) };
  },
  asks(turn) {
    const { state, parts, review, to } = turn;
    const answered = { ...state, answered: true };
    if (review.seen) return { 'hears a quorum': to(null, answered), 'hears nobody': to(null) };
    const isSpared = review.hasEntry && !parts.entersAnew;
    return {
      'hears a quorum': parts.recordsFirst ? to({ ...review, stage: 'records' }) : to(null, answered),
      'hears nobody': isSpared ? deletePod(turn, state) : to({ ...review, stage: 'enters' }),
    };
  },
  records({ review, to }) {
    const again = to({ ...review, stage: 'reads' });
    return {
      'writes down that it was seen': review.fresh ? withChange(again, { seen: true }) : again,
    };
  },
  enters(turn) {
    const { state, parts, review, to } = turn;
    const isSwapped = review.fresh || !parts.swaps;
    const entered = isSwapped ? deletePod(turn, withChange(state, { hasEntry: true })) : null;
    return { 'enters the pod': entered ?? to({ ...review, stage: 'reads' }) };
  },
};

function listSteps(state: State, parts: Parts, slot: number): readonly Step<State>[] {
  const to = (next: Review | null, from = state): State => ({
    ...from,
    reviews: from.reviews.with(slot, next),
  });
  const { seen, hasEntry, answered } = state;
  const review = state.reviews[slot] ?? null;
  if (review === null) {
    const begun = { stage: 'reads', seen, hasEntry, fresh: true, isLater: answered } as const;
    return [{ label: `${slot} begins`, next: to(begun) }];
  }
  const moves = STAGES[review.stage]({ state, parts, review, to });
  return Object.entries(moves).map(([label, next]) => ({ label: `${slot} ${label}`, next }));
}

function deletePod({ state, review, to }: Turn, from: State): State {
  return to(null, { ...from, wrong: findWrong(state, review) });
}

/** Checks a deletion that is allowed unchecked at this moment. */
function findWrong({ seen }: State, { isLater }: Review): string | null {
  if (seen) return 'it goes unjudged, though a quorum has been seen';
  return isLater ? 'it goes unjudged, though others were answered by a quorum' : null;
}

/** Earlier reads of the status are now stale. */
function withChange(state: State, change: Partial<State>): State {
  const reviews = state.reviews.map((one) => one && { ...one, fresh: false });
  return { ...state, reviews, ...change };
}

function text(review: Review | null): string {
  return JSON.stringify(review);
}
