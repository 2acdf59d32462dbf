import { expect, test } from 'vitest';
import { RAW_TEXT } from '../../text/written.ts';
import { html } from '../../../src/addons/page/html.ts';

test('escapes and sanitises user input in a page', () => {
  const page = html`<p title="${RAW_TEXT}">${RAW_TEXT}</p>`.toString();
  const text = 'do not [2J 31m  touch  this &#60;b&#62;';
  expect(page).toBe(`<p title="${text}">${text}</p>`);
});
