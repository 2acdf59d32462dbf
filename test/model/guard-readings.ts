import type { Model, Step } from './explore.ts';

/**
 * A model of which EtcdGuard selects a pod while somebody edits two EtcdGuards. It has two reviews, for different pods
 * of one etcd, and the API server's cache may show any earlier state. It is small enough to explore exhaustively.
 */

/** How reviews read the guards; parts can be left out, to see what each is there for. */
export interface GuardReadings {
  /** One LIST shows all guards at one moment; or the cache shows which selects the pod, and a GET reads that one. */
  readonly guardsReadBy: 'list' | 'gets';
  /** All are listed where one is not the one that was known, or has another spec by now. */
  readonly listsWhatChanged: boolean;
  /** All are listed before it is said that none selects the pod. */
  readonly listsBeforeNotGuarded: boolean;
  /** ... and before a pod goes because its guard is suspended: another one may protect it. */
  readonly listsBeforeSuspended: boolean;
}

/** The design as implemented. */
export const GUARD_READINGS: GuardReadings = {
  guardsReadBy: 'gets',
  listsWhatChanged: true,
  listsBeforeNotGuarded: true,
  listsBeforeSuspended: true,
};

/** `version` stands for uid and generation, which never come again. null: there is no such guard. */
type Guard = {
  readonly version: number;
  readonly selects: boolean;
  readonly suspended: boolean;
} | null;

type Guards = readonly [Guard, Guard];

interface Review {
  readonly stage: 'begins' | 'reads' | 'reserves' | 'reserved' | 'notGuarded' | 'suspended';
  /** As the cache shows them. */
  readonly known: Guards;
  /** undefined: not read yet. */
  readonly read: readonly (Guard | undefined)[];
  /** In whose ledger it is, or will be, reserved. */
  readonly ledger: number;
  /** Some guard has selected the pod at every moment since it began. */
  readonly alwaysGuarded: boolean;
  /** At some moment since it began every guard that selected the pod was suspended. */
  readonly wasSuspended: boolean;
}

interface State {
  readonly guards: Guards;
  /** All past states, the oldest first. The cache may show any of them. */
  readonly past: readonly Guards[];
  readonly reviews: readonly Review[];
}

const EDITS = 3;
const FIRST: Guards = [{ version: 0, selects: true, suspended: false }, null];
const UNREAD = [undefined, undefined];
const BEGINS: Review = {
  stage: 'begins',
  known: FIRST,
  read: UNREAD,
  ledger: -1,
  alwaysGuarded: true,
  wasSuspended: false,
};

/**
 * Whatever is edited, a pod that always had an EtcdGuard is never allowed unchecked, and two pods are never allowed
 * under two different ledgers. With `suspends`, EtcdGuards may also be suspended, which concerns a single review.
 */
export function guardReadings(readings: GuardReadings, { suspends = false } = {}): Model<State> {
  const kinds = suspends ? EDITED : EDITED.slice(0, 3);
  const reviews = suspends ? [BEGINS] : [BEGINS, BEGINS];
  return {
    start: { guards: FIRST, past: [FIRST], reviews },
    listSteps: (state) => [
      ...listEdits(state, kinds),
      ...state.reviews.flatMap((review, slot) => listSteps(state, review, slot, readings)),
    ],
    findViolation,
    key: (state) => JSON.stringify(state, (_, value: unknown) => value ?? 'none'),
  };
}

function findViolation({ reviews }: State): string | null {
  const slot = reviews.findIndex((one) => one.stage === 'notGuarded' && one.alwaysGuarded);
  if (slot >= 0) return `${slot} finds no guard, though one selected the pod all along`;
  const late = reviews.findIndex((one) => one.stage === 'suspended' && !one.wasSuspended);
  if (late >= 0) return `${late} is let go as suspended, which no guard was since it began`;
  const [first = -1, second = -1] = reviews.map((one) => (one.stage === 'reserved' ? one.ledger : -1));
  const areTwo = first !== -1 && second !== -1 && first !== second;
  return areTwo ? 'both are let go, each by the ledger of another guard' : null;
}

/**
 * There are no edits between the first allow and the second, since the second could then rightly use other EtcdGuards.
 */
function listEdits(state: State, kinds: typeof EDITED): readonly Step<State>[] {
  const isSettled = state.reviews.some(({ stage }) => stage === 'reserved');
  if (isSettled || state.past.length > EDITS) return [];
  return state.guards.flatMap((guard, index) =>
    kinds.flatMap(([what, spec]) => {
      const next: Guard = spec === null ? null : { version: state.past.length, ...spec };
      if (next?.selects === guard?.selects && next?.suspended === guard?.suspended) return [];
      return [{ label: `guard ${index} ${what}`, next: withEdit(state, index, next) }];
    }),
  );
}

const EDITED: readonly (readonly [string, Omit<NonNullable<Guard>, 'version'> | null])[] = [
  ['is deleted', null],
  ['selects the pods', { selects: true, suspended: false }],
  ['selects others', { selects: false, suspended: false }],
  ['selects the pods, suspended', { selects: true, suspended: true }],
];

function withEdit(state: State, index: number, guard: Guard): State {
  const [first, second] = state.guards;
  const guards: Guards = index === 0 ? [guard, second] : [first, guard];
  const reviews = state.reviews.map((review) => ({
    ...review,
    alwaysGuarded: review.alwaysGuarded && isGuarded(guards),
    wasSuspended: review.wasSuspended || isSuspended(guards),
  }));
  return { guards, past: [...state.past, guards], reviews };
}

function listSteps(state: State, review: Review, slot: number, readings: GuardReadings): readonly Step<State>[] {
  const withChanges = (changes: Partial<Review>): State => ({
    ...state,
    reviews: state.reviews.with(slot, { ...review, ...changes }),
  });
  switch (review.stage) {
    case 'begins':
      return state.past.map((known, age) => ({
        label: `${slot} begins, and knows the guards as they were after ${age} edits`,
        next: withChanges({
          stage: 'reads',
          known,
          alwaysGuarded: isGuarded(state.guards),
          wasSuspended: isSuspended(state.guards),
        }),
      }));
    case 'reads':
      return listReads(state, review, { slot, readings, withChanges });
    case 'reserves': {
      const isSame = state.guards[review.ledger]?.version === review.read[review.ledger]?.version;
      const next = isSame ? withChanges({ stage: 'reserved' }) : withChanges(BEGINS);
      return [{ label: `${slot} ${isSame ? 'reserves' : 'loses the swap'}`, next }];
    }
    default:
      return [];
  }
}

interface Reading {
  readonly slot: number;
  readonly readings: GuardReadings;
  readonly withChanges: (changes: Partial<Review>) => State;
}

function listReads(
  { guards }: State,
  { known, read }: Review,
  { slot, readings, withChanges }: Reading,
): readonly Step<State>[] {
  const lists = [{ label: `${slot} LISTs the guards`, next: withChanges(judge(guards)) }];
  if (readings.guardsReadBy === 'list') return lists;
  const selecting = [0, 1].filter((index) => known[index]?.selects === true);
  if (selecting.length > 1) return lists;
  const unread = selecting.filter((index) => read[index] === undefined);
  if (unread.length > 0) {
    return unread.map((index) => ({
      label: `${slot} GETs guard ${index}`,
      next: withChanges({ read: read.with(index, guards[index] ?? null) }),
    }));
  }
  const found = [read[0] ?? null, read[1] ?? null] as const;
  const hasChanged = selecting.some((index) => found[index]?.version !== known[index]?.version);
  if (hasChanged && readings.listsWhatChanged) return lists;
  if (isAllowedUnjudged(found, readings)) return lists;
  return [{ label: `${slot} relies on what it has read`, next: withChanges(judge(found)) }];
}

/** Decides by what was read, which leaves out unknown EtcdGuards. */
function isAllowedUnjudged(found: Guards, { listsBeforeNotGuarded, listsBeforeSuspended }: GuardReadings): boolean {
  return isGuarded(found) ? isSuspended(found) && listsBeforeSuspended : listsBeforeNotGuarded;
}

/** A pod with two EtcdGuards is refused, and may be requested again. */
function judge(guards: Guards): Partial<Review> {
  const selecting = [0, 1].filter((index) => guards[index]?.selects === true);
  const [ledger] = selecting;
  if (ledger === undefined) return { stage: 'notGuarded', read: guards };
  if (isSuspended(guards)) return { stage: 'suspended', read: guards };
  return selecting.length > 1 ? BEGINS : { stage: 'reserves', read: guards, ledger };
}

function isGuarded(guards: Guards): boolean {
  return guards.some((guard) => guard?.selects === true);
}

/** With several EtcdGuards, all must be suspended. */
function isSuspended(guards: Guards): boolean {
  const selecting = guards.filter((guard) => guard?.selects === true);
  return selecting.length > 0 && selecting.every((guard) => guard?.suspended === true);
}
