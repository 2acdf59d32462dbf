import { SeededRandom } from '../../chaos/seeded-random.ts';
import { MEMBERS } from '../driver/etcd.ts';

const FAULTS = ['guardStops', 'killed', 'podDeleted', 'secondRun', 'volumeFills', 'appliedAgain'] as const;
/** What anybody can see of a restore, each with the longest delay of a fault after it. */
const MOMENTS = [
  ['begun', 12_000],
  ['oneStopped', 500],
  ['allStopped', 2_000],
  ['allStopped', 8_000],
  ['oneStarted', 1_000],
] as const;

export interface Plan {
  /** A member of an etcd that takes writes, the only one that has not crashed, or a snapshot of it. */
  readonly source: 'member' | 'survivor' | 'snapshot';
  readonly member: string;
  readonly fault: (typeof FAULTS)[number];
  readonly moment: (typeof MOMENTS)[number][0];
  readonly delayMs: number;
  /** The member whose pod or volume the fault hits. */
  readonly victim: string;
  readonly signal: NodeJS.Signals;
  readonly secondRun: 'listing' | 'same';
  /** Whether the user goes on, goes back from wherever the fault has left the restore, or does one after the other. */
  readonly ending: 'finish' | 'undo' | 'finishAndUndo';
}

/** Thirty seeds in a row have each fault at each moment. */
export function buildPlan(seed: number): Plan {
  const random = SeededRandom.for(seed, 'restore');
  const [moment, longestDelayMs] = MOMENTS[seed % MOMENTS.length] ?? MOMENTS[0];
  return {
    source: random.pickWeighted({ member: 2, survivor: 1, snapshot: 1 }),
    member: random.pick(MEMBERS),
    fault: FAULTS[seed % FAULTS.length] ?? FAULTS[0],
    moment,
    delayMs: random.pickBetween(0, longestDelayMs),
    victim: random.pick(MEMBERS),
    signal: random.pickWeighted({ SIGKILL: 2, SIGINT: 1 }),
    secondRun: random.pick(['listing', 'same']),
    ending: random.pickWeighted({ finish: 3, undo: 1, finishAndUndo: 1 }),
  };
}
