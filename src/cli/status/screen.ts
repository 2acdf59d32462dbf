import { styleText } from 'node:util';
import { stripControlCharacters } from '../../text/sanitize.ts';
import type { Streams, Terminal } from '../streams.ts';
import { wrap } from '../table.ts';

const ESC = '\u001B[';
const ENTER_ALTERNATE_SCREEN = `${ESC}?1049h${ESC}?25l`;
const LEAVE_ALTERNATE_SCREEN = `${ESC}?25h${ESC}?1049l`;
const CURSOR_HOME = `${ESC}H`;
const CLEAR_LINE = `${ESC}2K`;
const CLEAR_BELOW = `${ESC}J`;

export interface Line {
  readonly text: string;
  /** Unstyled if absent. */
  readonly style?: Parameters<typeof styleText>[0];
}

/**
 * Switches to the terminal's alternate screen and redraws it in place. `getLines` is called on every
 * draw and resize, unless `isPaused`. `close`, or the stop signal, restores the original screen.
 */
export function openScreen(
  { stop }: Pick<Streams, 'stop'>,
  terminal: Terminal,
  getLines: () => readonly Line[],
  isPaused = (): boolean => false,
): { draw(): void; close(): void } {
  let isOpen = true;
  const draw = (): void => {
    if (isOpen && !isPaused()) terminal.draw(renderFrame(getLines(), terminal));
  };
  const unsubscribe = terminal.onResized(draw);
  const close = (): void => {
    if (!isOpen) return;
    isOpen = false;
    unsubscribe();
    stop.removeEventListener('abort', close);
    terminal.draw(LEAVE_ALTERNATE_SCREEN);
  };
  stop.addEventListener('abort', close);
  terminal.draw(ENTER_ALTERNATE_SCREEN);
  return { draw, close };
}

function renderFrame(lines: readonly Line[], terminal: Terminal): string {
  const { columns, rows } = terminal.size();
  const wrappedLines = lines.flatMap(({ text, ...attributes }) =>
    wrap(stripControlCharacters(text), columns).map((part): Line => ({
      text: part,
      ...attributes,
    })),
  );
  const overflowText = `... ${wrappedLines.length - rows + 1} more lines do not fit`;
  const overflowLine: Line = { text: overflowText.slice(0, columns), style: 'dim' };
  const visibleLines = wrappedLines.length <= rows ? wrappedLines : [...wrappedLines.slice(0, rows - 1), overflowLine];
  const renderedLines = visibleLines.map((line) => `${CLEAR_LINE}${terminal.color ? applyStyle(line) : line.text}`);
  // Move to the next line before clearing. After a full-width line the cursor stays on the last character, so clearing
  // from there would erase that character.
  const clearRest = visibleLines.length < rows ? `\r\n${CLEAR_BELOW}` : '';
  return `${CURSOR_HOME}${renderedLines.join('\r\n')}${clearRest}`;
}

/** Applies the line's style. The caller has already checked that colours are enabled. */
function applyStyle({ text, style }: Line): string {
  return style === undefined ? text : styleText(style, text, { validateStream: false });
}
