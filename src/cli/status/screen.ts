import { styleText } from 'node:util';
import { onlyLines } from '../../text/plain.ts';
import type { Streams, Terminal } from '../streams.ts';
import { wrap } from '../table.ts';

const ESC = '\u001B[';
const ENTER = `${ESC}?1049h${ESC}?25l`;
const LEAVE = `${ESC}?25h${ESC}?1049l`;
const HOME = `${ESC}H`;
const CLEAR_LINE = `${ESC}2K`;
const CLEAR_BELOW = `${ESC}J`;

export interface Line {
  readonly text: string;
  /** Unstyled if absent. */
  readonly look?: Parameters<typeof styleText>[0];
}

/**
 * Switches to the terminal's alternate screen and redraws it in place. `lines` is called on every
 * draw and resize. `close`, or the stop signal, restores the original screen.
 */
export function openScreen(
  { stop }: Pick<Streams, 'stop'>,
  terminal: Terminal,
  lines: () => readonly Line[],
): { draw(): void; close(): void } {
  let open = true;
  const draw = (): void => {
    if (open) terminal.draw(picture(lines(), terminal));
  };
  const forget = terminal.onResized(draw);
  const close = (): void => {
    if (!open) return;
    open = false;
    forget();
    stop.removeEventListener('abort', close);
    terminal.draw(LEAVE);
  };
  stop.addEventListener('abort', close);
  terminal.draw(ENTER);
  return { draw, close };
}

function picture(lines: readonly Line[], terminal: Terminal): string {
  const { columns, rows } = terminal.size();
  const all = lines.flatMap(({ text, ...looks }) =>
    wrap(onlyLines(text), columns).map((part): Line => ({ text: part, ...looks })),
  );
  const more = `... ${all.length - rows + 1} more lines do not fit`;
  const last: Line = { text: more.slice(0, columns), look: 'dim' };
  const shown = all.length <= rows ? all : [...all.slice(0, rows - 1), last];
  const drawn = shown.map((line) => `${CLEAR_LINE}${terminal.color ? painted(line) : line.text}`);
  // Clear from the next line, because after a full line the cursor stays on its last character.
  const below = shown.length < rows ? `\r\n${CLEAR_BELOW}` : '';
  return `${HOME}${drawn.join('\r\n')}${below}`;
}

/** Applies the line's style. The caller has already checked that colours are enabled. */
function painted({ text, look }: Line): string {
  return look === undefined ? text : styleText(look, text, { validateStream: false });
}
