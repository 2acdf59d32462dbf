import { expect, test } from 'vitest';
import { findPasteArtifacts } from '../../src/text/paste-artifacts.ts';

test.each([
  ['key:\u00A0value', 4, 'a no-break space (U+00A0): type a plain one'],
  ['key:\u2003value', 4, 'a space of another width (U+2003): type a plain one'],
  ['\u200Bkey: value', 0, 'an invisible character (U+200B): delete it'],
  ['key: “value”', 5, 'a typographic quote (“, U+201C): type " (the first of 2)'],
  ['key: ‘value’', 5, "a typographic quote (‘, U+2018): type ' (the first of 2)"],
  ['– item', 0, 'a typographic dash (–, U+2013): type -'],
  ['key：value', 3, 'a full-width colon (：, U+FF1A): type : and a space'],
  ['key: value\n```\n', 11, 'the fence of a code block: delete this line'],
])('names the paste artifact in %j', (text, at, what) => {
  expect(findPasteArtifacts(text)).toEqual([{ offset: at, description: what }]);
});

test.each([
  'key: value # “so” it\u00A0says',
  '# – a list',
  'key: "“value”"',
  "key: '–'",
  'a-key: it`s',
  'Ключ: значение',
])('finds nothing in %j', (text) => {
  expect(findPasteArtifacts(text)).toEqual([]);
});
