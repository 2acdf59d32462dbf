export function formatTable(columns: readonly string[], lines: readonly (readonly string[])[]): string {
  return [formatRow(columns), `|${'---|'.repeat(columns.length)}`, ...lines.map(formatRow)].join('\n');
}

function formatRow(cells: readonly string[]): string {
  return `|${cells.map((cell) => (cell === '' ? ' ' : ` ${cell} `)).join('|')}|`;
}

/** Returns such as "1,234.5", or "-" for a figure that could not be measured. */
export function formatDecimal(value: number, digits = 0): string {
  if (!Number.isFinite(value)) return '-';
  return value.toLocaleString('en', { minimumFractionDigits: digits, maximumFractionDigits: digits });
}

/** Divides two figures as they are printed with that many digits, so that readers who check get the same ratio. */
export function formatRatio(value: number, baseline: number, digits: number): string {
  const round = (one: number): number => Number(formatDecimal(one, digits).replaceAll(',', ''));
  return formatDecimal(round(value) / round(baseline), 1);
}
