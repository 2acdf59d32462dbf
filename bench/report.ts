import { cpus, loadavg } from 'node:os';
import { formatMarkdown } from './docs.ts';
import { deletionReview } from './reviews.ts';
import { formatColumns, type Measured, type Row } from './result.ts';

/** Formats the report for people: where it ran, each aim with its result, and the figures behind them. */
export function formatText(measured: Measured): string {
  const results = [...measured.results.values()];
  const rows = results.flatMap((result) => result.rows);
  const tables = results.flatMap((result) => result.tables);
  return [
    formatConditions(measured),
    ...(rows.length > 0 ? [formatAims(rows)] : []),
    ...tables.map(({ title, columns, lines }) => `${title}\n${formatColumns([columns, ...lines])}`),
    `For the docs\n\n${formatMarkdown(measured)}`,
    formatSummary(rows),
    '',
  ].join('\n\n');
}

function formatAims(rows: readonly Row[]): string {
  return formatColumns([
    ['measure', 'measured', 'against', 'figure', 'aim', 'met'],
    ...rows.map(({ what, measured, against, figure, aim, met }) => [
      what,
      measured,
      against,
      formatFigure(figure),
      aim,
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
  if (missed.length === 0) return 'No aim was missed.';
  return `Aims missed: ${missed.map(({ what, aim }) => (aim === '' ? what : `${what} (${aim})`)).join('; ')}.`;
}

/** What ran where, in one line. */
function formatConditions({ options, placement, limits }: Measured): string {
  const processors = cpus();
  return [
    `Node ${process.versions.node}`,
    limits,
    `${processors.length} x ${processors[0]?.model.trim() ?? 'unknown processor'}`,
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

/** Formats all results as JSON. */
export function formatJson(measured: Measured): string {
  const { options, results } = measured;
  const rows = [...results.values()].flatMap((result) => result.rows);
  const parts = Object.fromEntries(results);
  const markdown = formatMarkdown(measured);
  const report = {
    conditions: formatConditions(measured),
    lengths: options.lengths,
    rows,
    parts,
    markdown,
  };
  return `${JSON.stringify(report, null, 2)}\n`;
}
