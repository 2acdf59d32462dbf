/** A column of a table; where it gets narrow the title is `short`, and cells that `wraps` take several lines. */
export interface Column {
  readonly title: string;
  readonly short?: string;
  readonly wraps?: boolean;
}

type Cells = readonly string[];

const GAP = '  ';
/** Names that are wrapped into less can't be read any more. */
const LEAST_WRAPPED = 16;

/**
 * Columns padded to their widest cell, two spaces apart, as kubectl prints them; ends with a newline.
 * What is wider than `width` gets shorter titles, then wrapped cells, and at last one line a cell.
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

/** Takes from the widest of the columns that wrap until all fits; null: they would get too narrow. */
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

/** Each row as a list of titles and values, with an empty line between rows. */
function blocks(titles: Cells, rows: readonly Cells[], width: number): string {
  const wide = Math.max(...titles.map(({ length }) => length));
  const widths = [wide, Math.max(1, width - wide - GAP.length)];
  const block = (row: Cells): string =>
    titles.flatMap((title, at) => linesOf([title, row[at] ?? ''], widths)).join('');
  return rows.map(block).join('\n');
}

/** The text in lines of at most that width, broken at blanks or behind `-`, `.`, `/` where there are any. */
export function wrap(text: string, width: number): readonly string[] {
  const lines: string[] = [];
  let rest = text;
  // Terminals can be of any width, and a line of no letters would never end.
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
  // A short first line would be a waste.
  return at > width / 2 ? at : width;
}
