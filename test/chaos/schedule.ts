import { SeededRandom } from './seeded-random.ts';

/** What a member is cut off from. `guards` covers all clients: etcd-guard, the writers and etcdctl. */
export type CutFrom = 'peers' | 'guards' | 'all';

/** A fault, with its start time in the round and its duration. */
export type Fault = { readonly atMs: number; readonly forMs: number } & (
  | {
      readonly kind: 'kill' | 'crash' | 'restart' | 'reboot' | 'pause' | 'stutter';
      readonly member: number;
    }
  | { readonly kind: 'slow' | 'loss' | 'disk' | 'alarm' | 'move'; readonly member: number }
  | {
      readonly kind: 'cut';
      readonly member: number;
      readonly from: CutFrom;
      readonly way: 'both' | 'in' | 'out';
    }
  | { readonly kind: 'killGuard' | 'pauseGuard'; readonly replica: number }
  | { readonly kind: 'skewGuard'; readonly replica: number; readonly skewMs: number }
  | { readonly kind: 'pauseApi' }
  /** Deletes the PVCs of `count` members in a row, starting with member `first`. */
  | { readonly kind: 'claims'; readonly first: number; readonly count: number }
  /** Adds a member. It is a learner for a third of the time, then a voter, and is removed at the end. */
  | { readonly kind: 'grow' }
);

export type FaultKind = Fault['kind'];
/** PVC deletions are scheduled separately: they may overlap any other fault. */
type Drawn = Exclude<FaultKind, 'claims'>;

export interface Round {
  readonly seed: number;
  readonly number: number;
  readonly members: number;
  readonly lengthMs: number;
  /** Whether members have networks and disks of their own. */
  readonly namespaces: boolean;
}

const REPLICAS = 2;
/** The relative frequency of each kind of fault. */
const WEIGHTS: Readonly<Record<Drawn, number>> = {
  kill: 10,
  crash: 8,
  restart: 6,
  reboot: 8,
  pause: 10,
  stutter: 5,
  cut: 14,
  slow: 6,
  loss: 5,
  disk: 4,
  alarm: 2,
  move: 12,
  killGuard: 7,
  pauseGuard: 7,
  skewGuard: 3,
  pauseApi: 4,
  grow: 8,
};
const NEED_NAMESPACES: readonly FaultKind[] = ['cut', 'slow', 'loss', 'disk'];
/** The shortest and the longest duration of each fault, in milliseconds. */
const LENGTHS: Readonly<Partial<Record<Drawn, readonly [number, number]>>> = {
  move: [0, 0],
  restart: [0, 0],
  killGuard: [300, 3_000],
  skewGuard: [300, 600],
  pauseGuard: [300, 14_000],
  pauseApi: [500, 6_000],
  alarm: [1_000, 4_000],
  grow: [15_000, 30_000],
};
const LENGTH: readonly [number, number] = [700, 9_000];

/** Returns the faults of a round in order. The same round always gives the same faults. */
export function buildSchedule(round: Round): readonly Fault[] {
  const random = SeededRandom.for(round.seed, `round ${round.number}`);
  const faults: Fault[] = [];
  for (let atMs = 1_000; ;) {
    atMs += random.pickBetween(200, 2_600);
    if (atMs >= round.lengthMs) break;
    const fault = draw(random, round, atMs);
    if (fits(fault, faults, { round, mayLoseQuorum: random.chance(0.12) })) faults.push(fault);
  }
  return [...faults, ...buildMistakes(round)].toSorted((a, b) => a.atMs - b.atMs);
}

/** Schedules a round's PVC deletions. Each deletes one PVC or all of them. */
function buildMistakes({ seed, number, members, lengthMs }: Round): readonly Fault[] {
  const random = SeededRandom.for(seed, `claims ${number}`);
  const mistakes: Fault[] = [];
  for (let atMs = random.pickBetween(1_000, 6_000); atMs < lengthMs; atMs += random.pickBetween(2_000, 6_000)) {
    const first = random.pickBetween(0, members - 1);
    mistakes.push({ atMs, forMs: 0, kind: 'claims', first, count: random.pick([1, members]) });
  }
  return mistakes;
}

function draw(random: SeededRandom, round: Round, atMs: number): Fault {
  const kinds = Object.entries(WEIGHTS).filter(
    ([kind]) => round.namespaces || !NEED_NAMESPACES.some((need) => need === kind),
  );
  const weights: Partial<Record<Drawn, number>> = Object.fromEntries(kinds);
  const kind = random.pickWeighted(weights);
  const [low, high] = LENGTHS[kind] ?? LENGTH;
  const timed = { atMs, forMs: random.pickBetween(low, high) };
  switch (kind) {
    case 'pauseApi':
    case 'grow':
      return { ...timed, kind };
    case 'killGuard':
    case 'pauseGuard':
      return { ...timed, kind, replica: random.pickBetween(0, REPLICAS - 1) };
    case 'skewGuard': {
      const replica = random.pickBetween(0, REPLICAS - 1);
      return { ...timed, kind, replica, skewMs: random.pickBetween(-5_000, 5_000) };
    }
    case 'cut': {
      const member = random.pickBetween(0, round.members - 1);
      const from = random.pick(['peers', 'guards', 'all'] as const);
      return {
        ...timed,
        kind,
        member,
        from,
        way: random.pick(['both', 'both', 'in', 'out'] as const),
      };
    }
    default:
      return { ...timed, kind, member: random.pickBetween(0, round.members - 1) };
  }
}

/** Returns the target of a fault. A target has only one fault at a time. */
export function getLane(fault: Fault): string {
  if ('member' in fault) return fault.kind === 'move' ? 'leadership' : `member ${fault.member}`;
  if ('replica' in fault) return `replica ${fault.replica}`;
  return fault.kind;
}

/** True if the fault can join the earlier ones. It must leave a quorum, unless `mayLoseQuorum` is set. */
function fits(
  fault: Fault,
  earlier: readonly Fault[],
  { round, mayLoseQuorum }: { readonly round: Round; readonly mayLoseQuorum: boolean },
): boolean {
  if (fault.kind === 'grow' && fault.atMs + fault.forMs > round.lengthMs) return false;
  const current = earlier.filter(({ atMs, forMs }) => atMs + forMs + SETTLE_MS > fault.atMs);
  if (current.some((one) => getLane(one) === getLane(fault))) return false;
  if (!isDoneToMember(fault)) return true;
  const spared = Math.floor((round.members - 1) / 2) + (mayLoseQuorum ? 1 : 0);
  return current.filter(isDoneToMember).length < spared;
}

/** The pause between two faults of the same target. */
const SETTLE_MS = 500;

/** True if the fault stops a member for a while, or separates it from the others. */
export function isDoneToMember(fault: Fault): boolean {
  return 'member' in fault && fault.kind !== 'move' && fault.kind !== 'alarm';
}
