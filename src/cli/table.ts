/**
 * A table column. In a narrow terminal, `short` replaces the title, and cells wrap if `wraps` is
 * set.
 */
export interface Column {
  readonly title: string;
  readonly short?: string;
  readonly wraps?: boolean;
}

type Cells = readonly string[];

const GAP = '  ';
/** Names wrapped to fewer characters than this are unreadable. */
const LEAST_WRAPPED = 16;

/**
 * Formats a table as kubectl does, with a trailing newline. If it exceeds `width`, tries short
 * titles, then wrapped cells, and finally one line per cell.
 */
export function table(
  columns: readonly Column[],
  rows: readonly Cells[],
  width = Infinity,
): string {
  const titles = columns.map(({ title }) => title);
  const short = columns.map((column) => column.short ?? column.title);
  const all = [total(widthsOf([titles, ...rows])) <= width ? titles : short, ...rows];
  const widths = narrowed(widthsOf(all), columns, width);
  if (widths === null) return blocks(titles, rows, width);
  return all.flatMap((row) => linesOf(row, widths)).join('');
}

function widthsOf(rows: readonly Cells[]): readonly number[] {
  const [titles = []] = rows;
  return titles.map((_, at) => rows.reduce((most, row) => Math.max(most, row[at]?.length ?? 0), 0));
}

function total(widths: readonly number[]): number {
  return widths.reduce((sum, width) => sum + width, GAP.length * (widths.length - 1));
}

/**
 * Shrinks the widest wrapping column until the table fits. Returns null if columns would get too
 * narrow.
 */
function narrowed(
  natural: readonly number[],
  columns: readonly Column[],
  width: number,
): readonly number[] | null {
  const widths = [...natural];
  while (total(widths) > width) {
    const widest = Math.max(...widths.filter((_, at) => columns[at]?.wraps === true));
    if (widest <= LEAST_WRAPPED) return null;
    const at = widths.findIndex((one, index) => one === widest && columns[index]?.wraps === true);
    widths[at] = widest - 1;
  }
  return widths;
}

function linesOf(row: Cells, widths: readonly number[]): readonly string[] {
  const cells = widths.map((width, at) => wrap(row[at] ?? '', width));
  const height = Math.max(...cells.map(({ length }) => length));
  return Array.from({ length: height }, (_, line) => {
    const parts = cells.map((cell, at) => (cell[line] ?? '').padEnd(widths[at] ?? 0));
    return `${parts.join(GAP).trimEnd()}\n`;
  });
}

/** Formats each row as a list of titles and values, with an empty line between rows. */
function blocks(titles: Cells, rows: readonly Cells[], width: number): string {
  const wide = Math.max(...titles.map(({ length }) => length));
  const widths = [wide, Math.max(1, width - wide - GAP.length)];
  const block = (row: Cells): string =>
    titles.flatMap((title, at) => linesOf([title, row[at] ?? ''], widths)).join('');
  return rows.map(block).join('\n');
}

/** Wraps text to the width, breaking at spaces or after `-`, `.` or `/` where possible. */
export function wrap(text: string, width: number): readonly string[] {
  const lines: string[] = [];
  let rest = text;
  // A terminal can report any width, and a width of 0 would loop forever.
  const most = Math.max(1, width);
  while (rest.length > most) {
    const at = breakBefore(rest, most);
    lines.push(rest.slice(0, at).trimEnd());
    rest = rest.slice(at).trimStart();
  }
  return [...lines, rest];
}

function breakBefore(text: string, width: number): number {
  const blank = text.lastIndexOf(' ', width);
  if (blank > 0) return blank;
  const within = text.slice(0, width);
  const at = Math.max(...['-', '.', '/'].map((mark) => within.lastIndexOf(mark))) + 1;
  // Ignore a break that would leave more than half of the line empty.
  return at > width / 2 ? at : width;
}
