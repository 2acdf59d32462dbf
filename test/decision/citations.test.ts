import { globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { findCitations, findCitationsByNumber, findWrongCitations } from './citations.ts';

const ROOT = join(import.meta.dirname, '../..');
const PAGE = readFileSync(join(ROOT, 'docs/dev/decision.md'), 'utf8');
const TABLES = PAGE.match(/^\| row \| reason \|.*\n(?:\|.*\n)+/gm) ?? [];
/** Other tests compare both tables with the code. */
const NAMES: readonly string[] = TABLES.flatMap((table) => table.match(/(?<=^\| `)[^`]+/gm) ?? []);
const FILES = globSync(['*.md', '{bench,deploy,docs,scripts,src,test}/**/*.{md,sh,ts,txt,yaml}'], { cwd: ROOT });

function searchFiles(find: (text: string) => readonly string[]): readonly string[] {
  expect(FILES).toContain('docs/dev/decision.md');
  return FILES.flatMap((file) => find(readFileSync(join(ROOT, file), 'utf8')).map((found) => `${file}: ${found}`));
}

function findUnknownNames(text: string): readonly string[] {
  return findCitations(text).flatMap(({ name }) => (NAMES.includes(name) ? [] : [name]));
}

test('no two rows of the decision tables share a name', () => {
  expect(TABLES).toHaveLength(2);
  expect(NAMES.filter((name, at) => NAMES.indexOf(name) !== at)).toEqual([]);
});

test('every cited row exists', () => {
  expect(searchFiles(findUnknownNames)).toEqual([]);
});

test('no row is cited by its number, which changes when a row is inserted', () => {
  expect(searchFiles(findCitationsByNumber)).toEqual([]);
});

test.each(['Row N.', 'rows N to N', 'see row\n * N', 'row #N', '[below](#row-N)'])('%j cites by number', (text) => {
  expect(findCitationsByNumber(text.replaceAll('N', '9'))).toHaveLength(1);
});

test('a list of names may wrap inside a comment', () => {
  const names = findCitations('// Rows `leader`,\n// `learner` and\n// `suspended` ignore `quorum`.');
  expect(names.map(({ name }) => name)).toEqual(['leader', 'learner', 'suspended']);
});

test.each([
  ['Row `leader`', 0],
  ['Rows `leader` and `learner`', 0],
  ['Row `leader` before row `learner`', 0],
  ['Row `learner`', 1],
  ['Rows `leader` and `suspended`', 1],
  ['Not row `leader`', 1],
])('the comment "%s" is reported %i times above cases for a leader and a learner', (comment, times) => {
  const cases = [
    { comment, row: 'leader' },
    { comment: '', row: 'learner' },
    { comment: 'Another topic.', row: 'suspended' },
  ];
  expect(findWrongCitations(cases, ({ row }) => [row])).toHaveLength(times);
});
