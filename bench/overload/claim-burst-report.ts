import { none, type PartResult, type Row, type Table } from '../result.ts';
import { median } from '../statistics.ts';
import type { Version } from '../versions.ts';

export interface ClaimBurstRun {
  readonly version: Version;
  readonly title: string;
  readonly protectedDeleted: number;
  /** Requests that the API server let pass because the webhook did not answer. */
  readonly unreviewed: number;
  /** The PVCs of other workloads that still exist after the retries. */
  readonly othersLeft: number;
  /** Requests for which the API server gave up waiting for the webhook, whether they then passed or failed. */
  readonly timeouts: number;
  readonly retries: number;
  readonly seconds: number;
}

const TARGETS = [
  ['protectedDeleted', 'Protected PVCs that were deleted'],
  ['unreviewed', 'Requests that passed unreviewed'],
  ['othersLeft', 'Other PVCs that were not deleted'],
] as const;
const COUNTS = ['protectedDeleted', 'unreviewed', 'othersLeft', 'timeouts', 'retries'] as const;

export function reportClaimBursts(allRuns: readonly ClaimBurstRun[], millicores: number): PartResult {
  const claimBursts = [...Map.groupBy(allRuns, ({ title }) => title)].map(([title, runs]) => {
    const { current = [], released = [] } = Object.groupBy(runs, ({ version }) => version);
    return { title, millicores, runs: current.length, current: summarize(current), released: summarize(released) };
  });
  const rows = claimBursts.flatMap(({ title, current, released }): Row[] =>
    TARGETS.map(([count, what]) =>
      none({
        what: `${what}, in all runs (${title})`,
        measured: String(current[count]),
        against: `${released[count]} with the latest release`,
        figure: current[count],
      }),
    ),
  );
  return { rows, tables: [buildTable(allRuns)], figures: { claimBursts }, data: allRuns };
}

function summarize(runs: readonly ClaimBurstRun[]) {
  const sum = (count: (typeof COUNTS)[number]): number => runs.reduce((total, run) => total + run[count], 0);
  return {
    protectedDeleted: sum('protectedDeleted'),
    unreviewed: sum('unreviewed'),
    othersLeft: sum('othersLeft'),
    timeouts: sum('timeouts'),
    seconds: median(runs.map(({ seconds }) => seconds)),
  };
}

function buildTable(runs: readonly ClaimBurstRun[]): Table {
  return {
    title: "Simultaneous deletions of other workloads' PVCs at one replica",
    columns: ['version', 'burst', 'protected deleted', 'unreviewed', 'others left', 'timeouts', 'retries', 'time'],
    lines: runs.map((run) => [
      run.version,
      run.title,
      ...COUNTS.map((count) => String(run[count])),
      `${run.seconds.toFixed(1)} s`,
    ]),
  };
}
