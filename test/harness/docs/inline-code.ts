import assert from 'node:assert/strict';
import { fillIn } from './blocks.ts';
import { readPage } from './pages.ts';

/** Returns the first command or flag in a page's prose or tables that begins with `start`, with its placeholders filled in. */
export function readInlineCode(page: string, start: string, values: Readonly<Record<string, string>> = {}): string {
  const prose = readPage(page).replaceAll(/^( *)```[^]*?^\1```$/gm, '');
  const code = Array.from(prose.matchAll(/`([^`]+)`/g), ([, text = '']) => text).find((text) => text.startsWith(start));
  assert.ok(code, `${page} has no inline code that begins with ${start}`);
  return fillIn(code, values);
}
