import { atMost, none, type Comparison, type Row } from '../result.ts';
import type { Counts } from './counts.ts';
import type { Run } from './discards.ts';
import { DRAIN_WITH_DEADLINE, FAULT_SCENARIOS, type FaultScenario } from './faults.ts';
import { ALL_SCENARIOS, COUNTS, formatSpread, select } from './summary.ts';
import { WRITES_PER_SECOND } from './writer.ts';

/** An orderly change of leader drops the writes that are under way: none in most runs, a few in some. */
const DROPPED_WRITES = WRITES_PER_SECOND / 6;

/** Returns the targets with the guard. Each has to hold in every run that was not discarded. */
export function judge(runs: readonly Run[]): Row[] {
  const changes = ALL_SCENARIOS.flatMap((scenario) => {
    if (scenario.leaderChanges === null) return [];
    const values = select(runs, scenario, 'etcd-guard', 'leaderChanges');
    return atMost(scenario.leaderChanges, compare(`leader changes in "${scenario.title}"`, values));
  });
  // Discarded runs count here: a stalled machine does not excuse a lost write.
  const lost = runs.filter(({ setting }) => setting === 'etcd-guard').map(({ lostWrites }) => lostWrites);
  // A budget loses the quorum here, so it is no measure.
  const outages = select(runs, DRAIN_WITH_DEADLINE, 'etcd-guard', 'secondsWithoutWrites');
  return [
    ...changes,
    none(compare("seconds without acknowledged writes after a drain's deadline", outages)),
    none(compare('acknowledged writes lost', lost)),
    ...FAULT_SCENARIOS.flatMap((scenario) => compareWithBudget(runs, scenario)),
  ];
}

/** No run with the guard is worse than the worst with a budget, beyond a review and the spread of the budget's runs. */
function compareWithBudget(runs: readonly Run[], scenario: FaultScenario): Row[] {
  const margins: Partial<Counts> = {
    hurtWrites: scenario.reviewSeconds * WRITES_PER_SECOND + DROPPED_WRITES,
    secondsWithoutWrites: scenario.reviewSeconds,
    membersLeftDown: 0,
  };
  return COUNTS.flatMap(([count, label]) => {
    const margin = margins[count];
    if (margin === undefined) return [];
    const budget = select(runs, scenario, 'PodDisruptionBudget', count);
    const spread = findWorst(budget) - Math.min(...budget);
    const limit = Math.ceil((findWorst(budget) + spread + margin) * 10) / 10;
    const row = compare(`${label} in "${scenario.title}"`, select(runs, scenario, 'etcd-guard', count));
    const result = atMost(limit, { ...row, against: `${formatSpread(budget)} with a PDB` });
    return budget.length > 0 ? result : { ...result, target: 'unknown: no valid run with a PDB' };
  });
}

/** Returns NaN if there was no run, so that no target is met. */
function findWorst(values: readonly number[]): number {
  return values.length === 0 ? Number.NaN : Math.max(...values);
}

function compare(what: string, values: readonly number[]): Comparison {
  return {
    what: `Worst run with etcd-guard, ${what}`,
    measured: formatSpread(values),
    against: `${values.length} runs`,
    figure: findWorst(values),
  };
}
