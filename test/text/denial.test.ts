import { expect, test } from 'vitest';
import { formatDenial, flattenDenial, shortenDenial } from '../../src/text/denial.ts';

const TEXT = formatDenial({
  why: ['a leads.', ''],
  next: [['evict it', 'evict a -'], ['or wait']],
  details: 'term 2',
});

test('says why, what to do, and then the numbers', () => {
  expect(TEXT).toBe('a leads.\nNext: evict it:\n  evict a -\nOr wait.\n[term 2]');
});

test('still shows where a command ends when it is flattened to one line', () => {
  expect(flattenDenial(TEXT)).toBe('a leads. Next: evict it: `evict a -`. Or wait. [term 2]');
});

test.each(['\n', '\r', '\u0085', '\u2028'])('no part can forge a line with %j', (end) => {
  const forged = `x${end}  y`;
  expect(formatDenial({ why: [forged], next: [[forged, forged]], details: forged })).toBe(
    'x y\nNext: x y:\n  x y\n[x y]',
  );
});

test.each([
  [100, '', 'a leads. Next: evict it: `evict a -`. Or wait. [term 2]'],
  [100, 'evict a -', 'a leads. Or wait. [term 2]'],
  [37, '', 'a leads. Next: evict it: `evict a -`.'],
  [36, '', 'a leads.'],
  [6, '', 'a…'],
])('keeps only whole commands when shortened to %i bytes without %j', (maxBytes, omitted, line) => {
  expect(shortenDenial(TEXT, maxBytes, omitted)).toBe(line);
});
