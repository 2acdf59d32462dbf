import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { RULES } from '../../src/decision/table.ts';
import { REASONS } from '../../src/decision/situation.ts';

const DOCS = readFileSync(new URL('../../docs/dev/decision.md', import.meta.url), 'utf8');
const POD_TABLE = DOCS.slice(DOCS.indexOf('## The table'), DOCS.indexOf('## StatefulSets'));

/** The rows of a Markdown table whose first column counts up: number and reason. */
function parseRows(markdown: string): readonly (readonly [number, string])[] {
  return [...markdown.matchAll(/^\| *(\d+) *\| *`?(\w+)`? *\|/gm)].map(([, row, reason = '']) => [Number(row), reason]);
}

test('docs/dev/decision.md lists the rules in the order in which they are evaluated', () => {
  const rows = new Map(RULES.map(({ row, reason }) => [`${row} ${reason}`, [row, reason]]));
  expect(parseRows(POD_TABLE)).toEqual([...rows.values()]);
});

test('rows count up by one, each with one reason', () => {
  const rows = parseRows(POD_TABLE).map(([row]) => row);
  expect(rows).toEqual(rows.map((_, i) => i + 1));
});

test.each(REASONS)('%s has a file for its rules', (reason) => {
  const file = reason.replaceAll(/(?<!^)(?=[A-Z])/g, '-').toLowerCase();
  const text = readFileSync(new URL(`../../src/decision/rules/${file}.ts`, import.meta.url), 'utf8');
  const here = [...text.matchAll(/^ {2}id: '([\w-]+)'/gm)].map(([, id]) => id);
  const ids = RULES.filter((rule) => rule.reason === reason).map(({ id }) => id);
  expect(here).toEqual(ids);
});

test('every reason has a row', () => {
  const covered = new Set(RULES.map(({ reason }) => reason));
  expect(REASONS.filter((reason) => !covered.has(reason))).toEqual([]);
});

test('rule ids are unique, and every rule has a description', () => {
  expect(new Set(RULES.map(({ id }) => id)).size).toBe(RULES.length);
  expect(RULES.filter(({ description }) => description.trim() === '')).toEqual([]);
});
