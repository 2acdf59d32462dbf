import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { parse } from 'yaml';
import { formatDocument } from '../../src/cli/format-document.ts';
import { escapeHtml, toSingleLine, stripControlCharacters, truncateLine } from '../../src/text/sanitize.ts';

const CONTROL = /[[\p{Cc}\p{Cf}\p{Zl}\p{Zp}]--[\u200C\u200D]]/v;

describe('untrusted text', () => {
  test.each([
    ['a\u001B[2Jb', 'a [2Jb'],
    ['a\u009B2Jb\u0007', 'a 2Jb'],
    ['one\r\ntwo\u2028three\u2029four\u0085five', 'one two three four five'],
    ['admin\u202Enimda\u2066', 'admin nimda'],
    [' a  b\t\tc ', 'a b c'],
    ['\uFEFFa\u200Bb', 'a b'],
    ['half \uD83D', 'half \uFFFD'],
    // Words of Persian, and one emoji of three.
    ['می\u200Cخواهم 👩\u200D💻', 'می\u200Cخواهم 👩\u200D💻'],
    ['<b>&amp;"\'', '<b>&amp;"\''],
  ])('%j becomes the single line %j', (text, line) => {
    expect(toSingleLine(text)).toBe(line);
  });

  test('keeps its line breaks and indentation when control characters are stripped', () => {
    expect(stripControlCharacters('  a\n\tb\r\u001B[Kc  d\n')).toBe('  a\n\tb [Kc  d\n');
  });

  test('is truncated between characters, with an ellipsis', () => {
    expect(truncateLine('abcd', 4)).toBe('abcd');
    expect(truncateLine('abcde', 4)).toBe('abc…');
    expect(truncateLine('ab😀de', 4)).toBe('ab…');
    expect(truncateLine(`${' '.repeat(100)}a`, 4)).toBe('…');
    fc.assert(
      fc.property(fc.string({ unit: 'binary' }), fc.integer({ min: 1, max: 20 }), (text, most) => {
        const line = truncateLine(text, most);
        expect(line.length).toBeLessThanOrEqual(most);
        expect(line.isWellFormed() && !CONTROL.test(line)).toBe(true);
      }),
    );
  });

  test("is escaped so that it can't open an HTML tag or end an attribute", () => {
    expect(escapeHtml('<a href="x">\'`&\u0000')).toBe('&#60;a href=&#34;x&#34;&#62;&#39;&#96;&#38; ');
  });
});

describe('a machine-readable document', () => {
  test.each([
    ['json', (text: string): unknown => JSON.parse(text)],
    ['yaml', (text: string): unknown => parse(text)],
  ] as const)('as %s keeps its content, and contains no control characters', (format, read) => {
    const value = fc.dictionary(
      fc.string({ unit: 'binary' }).filter((key) => key !== '__proto__'),
      fc.string({ unit: 'binary' }),
    );
    const known = {
      'a\u202E': 'x\u0085\u009B2J\u001B\n\u{E0041}\u2028: y',
      plain: 'multi\nline\n',
    };
    fc.assert(
      fc.property(value, (content) => {
        const text = formatDocument(content, format);
        expect(text.replaceAll(/[\n\t]/g, '')).not.toMatch(CONTROL);
        expect(read(text)).toEqual(content);
      }),
      { examples: [[known]] },
    );
  });
});
