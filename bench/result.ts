import type { Figures, Results } from './docs/results.ts';
import type { Options } from './options.ts';
import type { PartName } from './part-names.ts';

/** One comparison. `met` is null where nothing is expected. */
export interface Row {
  readonly what: string;
  readonly measured: string;
  readonly against: string;
  readonly figure: number;
  readonly target: string;
  readonly met: boolean | null;
}

/** Figures side by side that no target is set for. */
export interface Table {
  readonly title: string;
  readonly columns: readonly string[];
  readonly lines: readonly (readonly string[])[];
}

/** What one part of the bench has found; `data` is for machines. */
export interface PartResult {
  readonly rows: readonly Row[];
  readonly tables: readonly Table[];
  readonly figures?: Figures;
  readonly data: unknown;
}

/** All that a run has measured. */
export interface Measured {
  readonly options: Options;
  readonly machine: Results['machine'];
  readonly placement: string;
  readonly limits: string;
  readonly results: ReadonlyMap<PartName, PartResult>;
}

export type Comparison = Omit<Row, 'target' | 'met'>;

export function atMost(limit: number, row: Comparison): Row {
  return { ...row, target: `at most ${limit}`, met: row.figure <= limit };
}

export function atLeast(limit: number, row: Comparison): Row {
  return { ...row, target: `at least ${limit}`, met: row.figure >= limit };
}

export function none(row: Comparison): Row {
  return { ...row, target: '0', met: row.figure === 0 };
}

export function noTarget(row: Comparison): Row {
  return { ...row, target: '', met: null };
}

export function formatMs(ms: number): string {
  return dashIfUnknown(ms, `${ms.toFixed(2)} ms`);
}

/** Takes milliseconds. */
export function formatMicroseconds(ms: number): string {
  return dashIfUnknown(ms, `${(ms * 1000).toFixed(0)} µs`);
}

export function formatMiB(mib: number): string {
  return dashIfUnknown(mib, `${mib.toFixed(0)} MiB`);
}

export function formatPerSecond(rate: number): string {
  return dashIfUnknown(rate, `${rate.toFixed(0)}/s`);
}

function dashIfUnknown(value: number, text: string): string {
  return Number.isNaN(value) ? '-' : text;
}

/** Returns the row for a measurement that failed, which counts as a missed target. */
export function buildFailedRow(what: string, error: unknown): Row {
  const reason = String(error).split('\n', 1)[0] ?? '';
  return { what, measured: 'failed', against: reason, figure: Number.NaN, target: '', met: false };
}

/** Columns of equal width; those of numbers are to the right. */
export function formatColumns(cells: readonly (readonly string[])[]): string {
  const widths = (cells[0] ?? []).map((_, column) => Math.max(...cells.map((line) => line[column]?.length ?? 0)));
  const lines = cells.map((line) =>
    line.map((cell, column) => pad(cell, widths[column] ?? 0, isNumeric(cells, column))),
  );
  return lines.map((line) => line.join('  ').trimEnd()).join('\n');
}

function pad(cell: string, width: number, right: boolean): string {
  return right ? cell.padStart(width) : cell.padEnd(width);
}

function isNumeric([, ...lines]: readonly (readonly string[])[], column: number): boolean {
  return lines.every((line) => /^(-|-?[\d.]+( ?(ms|µs|s|MiB|KiB|%|\/s))?)$/.test(line[column] ?? ''));
}
