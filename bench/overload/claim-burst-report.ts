import { atMost, formatMs, none, noTarget, type Comparison, type PartResult, type Row, type Table } from '../result.ts';
import { median } from '../statistics.ts';
import type { Version } from '../versions.ts';

export interface ClaimBurstRun {
  readonly version: Version;
  readonly title: string;
  /** How many EtcdGuards the namespace has, if the burst is one of the two that differ only in that. */
  readonly guards?: number | undefined;
  readonly protectedDeleted: number;
  /** Requests that the API server let pass because the webhook did not answer. */
  readonly unreviewed: number;
  /** The PVCs of other workloads that still exist after the retries. */
  readonly othersLeft: number;
  /** Requests for which the API server gave up waiting for the webhook, whether they then passed or failed. */
  readonly timeouts: number;
  readonly retries: number;
  readonly seconds: number;
  /** The CPU time of the API server and of etcd-guard during the burst, divided by the number of other PVCs. */
  readonly apiServerMs: number;
  readonly guardMs: number;
}

/** The most EtcdGuards that auto-protect creates in one namespace. */
export const MANY_GUARDS = 100;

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
  return {
    rows: [...rows, ...compareCosts(allRuns)],
    tables: [buildTable(allRuns)],
    figures: { claimBursts },
    data: allRuns,
  };
}

function compareCosts(allRuns: readonly ClaimBurstRun[]): readonly Row[] {
  const getMs = (figure: 'apiServerMs' | 'guardMs', version: Version, guards: number): number =>
    median(allRuns.filter((run) => run.version === version && run.guards === guards).map((run) => run[figure]));
  const perDeletion = `CPU time for one PVC deletion next to ${MANY_GUARDS} EtcdGuards`;
  const apiServer = compare(
    `The API server's ${perDeletion}, relative to the latest release`,
    getMs('apiServerMs', 'current', MANY_GUARDS),
    getMs('apiServerMs', 'released', MANY_GUARDS),
  );
  const guard = compare(
    `etcd-guard's ${perDeletion}, relative to that next to one`,
    getMs('guardMs', 'current', MANY_GUARDS),
    getMs('guardMs', 'current', 1),
  );
  return [noTarget(apiServer), atMost(2, guard)];
}

function compare(what: string, ms: number, baselineMs: number): Comparison {
  return { what, measured: formatMs(ms), against: formatMs(baselineMs), figure: ms / baselineMs };
}

function summarize(runs: readonly ClaimBurstRun[]) {
  const sum = (count: (typeof COUNTS)[number]): number => runs.reduce((total, run) => total + run[count], 0);
  return {
    protectedDeleted: sum('protectedDeleted'),
    unreviewed: sum('unreviewed'),
    othersLeft: sum('othersLeft'),
    timeouts: sum('timeouts'),
    seconds: median(runs.map(({ seconds }) => seconds)),
    apiServerMs: median(runs.map(({ apiServerMs }) => apiServerMs)),
    guardMs: median(runs.map(({ guardMs }) => guardMs)),
  };
}

function buildTable(runs: readonly ClaimBurstRun[]): Table {
  return {
    title: "Simultaneous deletions of other workloads' PVCs at one replica",
    columns: [
      'version',
      'burst',
      'protected deleted',
      'unreviewed',
      'others left',
      'timeouts',
      'retries',
      'time',
      'API server per PVC',
      'etcd-guard per PVC',
    ],
    lines: runs.map((run) => [
      run.version,
      run.title,
      ...COUNTS.map((count) => String(run[count])),
      `${run.seconds.toFixed(1)} s`,
      formatMs(run.apiServerMs),
      formatMs(run.guardMs),
    ]),
  };
}
