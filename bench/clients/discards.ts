import { countHurtWrites, countSecondsWithoutWrites, type Counts, type Write } from './counts.ts';
import type { Setting } from './manifests.ts';
import type { Scenario } from './scenarios.ts';

/** A discarded run is repeated only while its scenario has fewer valid runs than this. */
const ENOUGH_RUNS = 3;

/** One run of one scenario. */
export interface Run extends Counts {
  /** The scenario's title. */
  readonly scenario: string;
  readonly setting: Setting;
  readonly seconds: number;
  /** The machine stalled during the run, so the counts say nothing about the setting. */
  readonly isDiscarded: boolean;
}

/**
 * Returns true if the control cluster's clients saw anything that would be counted against a setting. It looks neither
 * at the setting nor at the run's own counts, so it cannot favor a setting.
 */
export function hasMachineStalled(controlWrites: readonly Write[]): boolean {
  return (
    controlWrites.length === 0 || countHurtWrites(controlWrites) > 0 || countSecondsWithoutWrites(controlWrites) > 0
  );
}

/** Returns the scenario that has most need of a run to replace a discarded one, if any has. */
export function chooseRepeat(
  scenarios: readonly Scenario[],
  runs: readonly Run[],
  setting: Setting,
): Scenario | undefined {
  const candidates = scenarios.flatMap((scenario) => {
    const all = runs.filter((run) => run.scenario === scenario.title && run.setting === setting);
    const valid = all.filter(({ isDiscarded }) => !isDiscarded).length;
    return valid < all.length && valid < ENOUGH_RUNS ? [{ scenario, valid, tried: all.length }] : [];
  });
  // By the number of tries second, so that a scenario that is always discarded does not use up the time.
  return candidates.toSorted((a, b) => a.valid - b.valid || a.tried - b.tried)[0]?.scenario;
}
