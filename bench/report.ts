import { loadavg } from 'node:os';
import packageJson from '../package.json' with { type: 'json' };
import { LATEST_VERSION } from '../test/harness/programs/releases.ts';
import { formatMarkdown } from './docs/pages.ts';
import type { Figures, Results } from './docs/results.ts';
import { deletionReview } from './reviews.ts';
import { formatColumns, type Measured, type Row } from './result.ts';

/** Formats the report for people: where it ran, each target with its result, and the figures behind them. */
export function formatText(measured: Measured): string {
  const results = [...measured.results.values()];
  const rows = results.flatMap((result) => result.rows);
  const tables = results.flatMap((result) => result.tables);
  return [
    formatConditions(measured),
    ...(rows.length > 0 ? [formatTargets(rows)] : []),
    ...tables.map(({ title, columns, lines }) => `${title}\n${formatColumns([columns, ...lines])}`),
    `For the docs\n\n${formatMarkdown(collectResults(measured))}`,
    formatSummary(rows),
    '',
  ].join('\n\n');
}

function formatTargets(rows: readonly Row[]): string {
  return formatColumns([
    ['measure', 'measured', 'against', 'figure', 'target', 'met'],
    ...rows.map(({ what, measured, against, figure, target, met }) => [
      what,
      measured,
      against,
      formatFigure(figure),
      target,
      formatVerdict(met),
    ]),
  ]);
}

function formatFigure(figure: number): string {
  if (Number.isNaN(figure)) return '-';
  return Number.isInteger(figure) || Math.abs(figure) >= 50 ? figure.toFixed(0) : figure.toFixed(2);
}

function formatVerdict(met: boolean | null): string {
  if (met === null) return '';
  return met ? '✓ yes' : '✗ NO';
}

function formatSummary(rows: readonly Row[]): string {
  const missed = rows.filter(({ met }) => met === false);
  if (missed.length === 0) return 'No target was missed.';
  return `Targets missed: ${missed.map(({ what, target }) => (target === '' ? what : `${what} (${target})`)).join('; ')}.`;
}

/** What ran where, in one line. */
function formatConditions({ options, machine, placement, limits }: Measured): string {
  return [
    `Node ${machine.nodeVersion}`,
    limits,
    `${machine.cpus} x ${machine.model}`,
    placement,
    `load average ${loadavg()
      .map((load) => load.toFixed(1))
      .join(' ')}`,
    `reviews of ${measureReviewBytes()} bytes`,
    ...(options.quick ? ['quick run'] : []),
  ].join(', ');
}

function measureReviewBytes(): number {
  return deletionReview({ name: 'shop-0', app: 'shop', dryRun: false }).length;
}

/** Returns what the docs are generated from. */
export function collectResults({ options, machine, results }: Measured): Results {
  const parts = [...results.values()];
  const targets = [...results].flatMap(([part, { rows }]) =>
    rows.flatMap(({ what, figure, target, met }) => (met === null ? [] : [{ part, what, figure, target, met }])),
  );
  const figures: Figures = {};
  for (const part of parts) Object.assign(figures, part.figures);
  const versions = { current: packageJson.version, released: LATEST_VERSION };
  return { isQuick: options.quick, parts: [...results.keys()], machine, versions, targets, figures };
}

/** Formats all results as JSON. */
export function formatJson(measured: Measured): string {
  const { options, results } = measured;
  const rows = [...results.values()].flatMap((result) => result.rows);
  const parts = Object.fromEntries(results);
  const report = {
    conditions: formatConditions(measured),
    lengths: options.lengths,
    rows,
    parts,
    results: collectResults(measured),
  };
  return `${JSON.stringify(report, null, 2)}\n`;
}
