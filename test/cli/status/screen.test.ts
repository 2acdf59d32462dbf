import { describe, expect, test } from 'vitest';
import { openScreen, type Line } from '../../../src/cli/status/screen.ts';
import type { Terminal } from '../../../src/cli/streams.ts';
import { captureOutput } from '../capture-output.ts';

const LEAVE = '\u001B[?25h\u001B[?1049l';

function terminal(columns: number, rows: number, color = true) {
  let resized: (() => void) | null = null;
  let drawn = '';
  const one: Terminal = {
    color,
    draw: (text) => {
      drawn += text;
    },
    size: () => ({ columns, rows }),
    onResized(run) {
      resized = run;
      return () => {
        resized = null;
      };
    },
  };
  return { ...one, resize: () => resized?.(), drawn: () => drawn };
}

function lines(...texts: readonly string[]): () => readonly Line[] {
  return () => texts.map((text) => ({ text }));
}

function alert(): readonly Line[] {
  return [{ text: 'LEADER CHANGED', style: 'bold' }];
}

describe('a screen', () => {
  test('uses the alternate screen, and never clears the scrollback', () => {
    const one = terminal(20, 5);
    const screen = openScreen(captureOutput().streams, one, lines('one', 'two'));
    screen.draw();
    screen.close();
    expect(one.drawn()).toBe(`\u001B[?1049h\u001B[?25l\u001B[H\u001B[2Kone\r\n\u001B[2Ktwo\r\n\u001B[J${LEAVE}`);
    expect(one.drawn()).not.toContain('[3J');
  });

  test('shows what fits, and says that there is more', () => {
    const one = terminal(12, 3);
    const screen = openScreen(captureOutput().streams, one, lines('a long line of words', 'b', 'c'));
    screen.draw();
    screen.close();
    expect(one.drawn()).toContain(
      '\u001B[2Ka long line\r\n\u001B[2Kof words\r\n\u001B[2K\u001B[2m... 2 more l\u001B[22m',
    );
  });

  test('shows an alert as plain text when colours are off', () => {
    const one = terminal(80, 3, false);
    openScreen(captureOutput().streams, one, alert).draw();
    expect(one.drawn()).toContain('\u001B[2KLEADER CHANGED\r\n');
  });

  test('is redrawn on a resize, and restored at once on an interrupt', () => {
    const { streams, stop } = captureOutput();
    const one = terminal(20, 5);
    const screen = openScreen(streams, one, lines('one'));
    one.resize();
    expect(one.drawn().match(/one/g)).toHaveLength(1);
    stop.abort();
    expect(one.drawn().endsWith(LEAVE)).toBe(true);
    const before = one.drawn();
    one.resize();
    screen.draw();
    screen.close();
    expect(one.drawn()).toBe(before);
  });
});
