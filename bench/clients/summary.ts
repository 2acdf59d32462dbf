import { formatTable } from '../docs/markdown.ts';
import type { Counts } from './counts.ts';
import type { Run } from './discards.ts';
import { FAULT_SCENARIOS } from './faults.ts';
import { SETTINGS, type Setting } from './manifests.ts';
import { SCENARIOS, type Scenario } from './scenarios.ts';

export const COUNTS: readonly (readonly [keyof Counts, string])[] = [
  ['leaderChanges', 'leader changes'],
  ['hurtWrites', 'failed or slow writes'],
  ['secondsWithoutWrites', 'seconds without acknowledged writes'],
  ['lostWrites', 'acknowledged writes lost'],
  ['membersLeftDown', 'members still down at the end'],
];
const COLUMNS = ['Scenario', 'Measurement', 'No protection', 'PodDisruptionBudget', 'etcd-guard'];
export const ALL_SCENARIOS = [...SCENARIOS, ...FAULT_SCENARIOS];

/** Returns the table of docs/reference/performance.md. It leaves out a count that is 0 in every run of a scenario. */
export function formatAllCounts(runs: readonly Run[]): string {
  const lines = ALL_SCENARIOS.flatMap((scenario) => {
    const counted = COUNTS.flatMap(([count, label]) => {
      const cells = SETTINGS.map((setting) => formatSpread(select(runs, scenario, setting, count)));
      return cells.every((cell) => cell === '0') ? [] : [[label, ...cells]];
    });
    const shown = counted.length > 0 ? counted : [['all measurements', ...SETTINGS.map(() => '0')]];
    return shown.map((cells, index) => [index === 0 ? scenario.title : '', ...cells]);
  });
  return formatTable(COLUMNS, lines);
}

/** Returns the table of the README: the mean of one count for some scenarios. */
export function formatHeadlines(runs: readonly Run[]): string {
  const lines = ALL_SCENARIOS.flatMap((scenario) =>
    COUNTS.filter(([count]) => count === scenario.headline).map(([count, label]) => [
      scenario.title,
      label,
      ...SETTINGS.map((setting) => formatHeadline(count, select(runs, scenario, setting, count))),
    ]),
  );
  return formatTable(COLUMNS, lines);
}

/** Returns how many valid runs each scenario of a table has with each setting: "9 runs", or "6 to 9 runs". */
export function describeRuns(runs: readonly Run[], table: 'all' | 'headlines'): string {
  const shown = ALL_SCENARIOS.filter(({ headline }) => table === 'all' || headline !== undefined);
  const counts = shown.flatMap((scenario) =>
    SETTINGS.map((setting) => select(runs, scenario, setting, 'lostWrites').length),
  );
  const [least, most] = [Math.min(...counts), Math.max(...counts)];
  return `${least === most ? '' : `${least} to `}${most} run${most === 1 ? '' : 's'}`;
}

/** Returns a table of how many runs of each setting were discarded. */
export function formatDiscards(runs: readonly Run[]): string {
  const lines = SETTINGS.map((setting) => {
    const all = runs.filter((run) => run.setting === setting);
    return [setting, String(all.length), String(all.filter(({ isDiscarded }) => isDiscarded).length)];
  });
  return formatTable(['Setting', 'Runs', 'Discarded runs'], lines);
}

/** Returns the mean, and the least and the greatest value if they differ: "2.5 (1–4)". */
export function formatSpread(values: readonly number[]): string {
  const [least, most] = [Math.min(...values), Math.max(...values)].map(formatNumber);
  const mean = formatMean(values);
  return values.length === 0 || least === most ? mean : `${mean} (${least}–${most})`;
}

/** A fraction of a write is noise, and not worth comparing. */
function formatHeadline(count: keyof Counts, values: readonly number[]): string {
  const mean = computeMean(values);
  return (count === 'hurtWrites' || count === 'lostWrites') && mean > 0 && mean < 1 ? '<1' : formatMean(values);
}

function formatMean(values: readonly number[]): string {
  return values.length === 0 ? 'no valid run' : formatNumber(computeMean(values));
}

function computeMean(values: readonly number[]): number {
  return values.reduce((sum, value) => sum + value, 0) / values.length;
}

function formatNumber(value: number): string {
  return value.toLocaleString('en', { maximumFractionDigits: value < 10 ? 1 : 0 });
}

/** Returns one count of the runs that were not discarded. */
export function select(runs: readonly Run[], { title }: Scenario, setting: Setting, count: keyof Counts): number[] {
  return runs
    .filter((run) => run.scenario === title && run.setting === setting && !run.isDiscarded)
    .map((run) => run[count]);
}
