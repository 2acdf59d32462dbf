/** A table column. In a narrow terminal, `shortTitle` replaces the title, and cells wrap if `wraps` is set. */
export interface Column {
  readonly title: string;
  readonly shortTitle?: string;
  readonly wraps?: boolean;
}

type Cells = readonly string[];

const GAP = '  ';
/** Names wrapped to fewer characters than this are unreadable. */
const MIN_WRAP_WIDTH = 16;

/**
 * Formats a table as kubectl does, with a trailing newline. If it exceeds `width`, tries short
 * titles, then wrapped cells, and finally one line per cell.
 */
export function formatTable(columns: readonly Column[], rows: readonly Cells[], width = Infinity): string {
  const titles = columns.map(({ title }) => title);
  const shortTitles = columns.map((column) => column.shortTitle ?? column.title);
  const allRows = [sumWidths(measureColumns([titles, ...rows])) <= width ? titles : shortTitles, ...rows];
  const widths = shrinkColumns(measureColumns(allRows), columns, width);
  if (widths === null) return formatBlocks(titles, rows, width);
  return allRows.flatMap((row) => formatRow(row, widths)).join('');
}

function measureColumns(rows: readonly Cells[]): readonly number[] {
  const [titles = []] = rows;
  return titles.map((_, index) => rows.reduce((maxWidth, row) => Math.max(maxWidth, row[index]?.length ?? 0), 0));
}

function sumWidths(widths: readonly number[]): number {
  return widths.reduce((sum, width) => sum + width, GAP.length * (widths.length - 1));
}

/**
 * Shrinks the widest wrapping column until the table fits. Returns null if columns would get too
 * narrow.
 */
function shrinkColumns(
  unwrappedWidths: readonly number[],
  columns: readonly Column[],
  width: number,
): readonly number[] | null {
  const widths = [...unwrappedWidths];
  while (sumWidths(widths) > width) {
    const widest = Math.max(...widths.filter((_, column) => columns[column]?.wraps === true));
    if (widest <= MIN_WRAP_WIDTH) return null;
    const column = widths.findIndex((columnWidth, index) => columnWidth === widest && columns[index]?.wraps === true);
    widths[column] = widest - 1;
  }
  return widths;
}

function formatRow(row: Cells, widths: readonly number[]): readonly string[] {
  const cells = widths.map((width, index) => wrap(row[index] ?? '', width));
  const height = Math.max(...cells.map(({ length }) => length));
  return Array.from({ length: height }, (_, line) => {
    const parts = cells.map((cell, index) => (cell[line] ?? '').padEnd(widths[index] ?? 0));
    return `${parts.join(GAP).trimEnd()}\n`;
  });
}

/** Formats each row as a list of titles and values, with an empty line between rows. */
function formatBlocks(titles: Cells, rows: readonly Cells[], width: number): string {
  const titleWidth = Math.max(...titles.map(({ length }) => length));
  const widths = [titleWidth, Math.max(1, width - titleWidth - GAP.length)];
  const formatBlock = (row: Cells): string =>
    titles.flatMap((title, index) => formatRow([title, row[index] ?? ''], widths)).join('');
  return rows.map(formatBlock).join('\n');
}

/** Wraps text to the width, breaking at spaces or after `-`, `.` or `/` where possible. */
export function wrap(text: string, width: number): readonly string[] {
  return splitLines(text, width, findLineBreak);
}

/** Like `wrap`, but a URL or a command in backticks stays whole even if it is too wide. Half a command can do harm. */
export function wrapParagraph(text: string, width: number): readonly string[] {
  return splitLines(text, width, (rest, maxWidth) => {
    const breakIndex = findLineBreak(rest, maxWidth);
    const whole = [...rest.matchAll(UNBREAKABLE)].find(
      ({ 0: match, index }) => index < breakIndex && breakIndex < index + match.length,
    );
    if (whole === undefined) return breakIndex;
    return whole.index > 0 ? whole.index : whole[0].length;
  });
}

const UNBREAKABLE = /(?<!\S)[^\s`]*(?:`[^`]+`|https?:\/\/)\S*/g;

function splitLines(text: string, width: number, findBreak: typeof findLineBreak): readonly string[] {
  const lines: string[] = [];
  let rest = text;
  // A terminal can report any width, and a width of 0 would loop forever.
  const maxWidth = Math.max(1, width);
  while (rest.length > maxWidth) {
    const breakIndex = findBreak(rest, maxWidth);
    if (breakIndex === rest.length) break;
    lines.push(rest.slice(0, breakIndex).trimEnd());
    rest = rest.slice(breakIndex).trimStart();
  }
  return [...lines, rest];
}

function findLineBreak(text: string, width: number): number {
  const spaceIndex = text.lastIndexOf(' ', width);
  if (spaceIndex > 0) return spaceIndex;
  const head = text.slice(0, width);
  const breakIndex = Math.max(...['-', '.', '/'].map((mark) => head.lastIndexOf(mark))) + 1;
  // Ignore a break that would leave more than half of the line empty.
  return breakIndex > width / 2 ? breakIndex : width;
}
