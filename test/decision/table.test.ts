import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { ROWS, RULES } from '../../src/decision/table.ts';
import { REASONS } from '../../src/decision/situation.ts';

const DOCS = readFileSync(new URL('../../docs/dev/decision.md', import.meta.url), 'utf8');
const POD_TABLE = DOCS.slice(DOCS.indexOf('## The table'), DOCS.indexOf('## StatefulSets'));

test('docs/dev/decision.md lists the rows in the order in which they are evaluated, each with its one reason', () => {
  const listed = [...POD_TABLE.matchAll(/^\| `(.+?)` \| (\w+) \|/gm)].map(([, name, reason]) => [name, reason]);
  expect(listed).toEqual(ROWS.map(({ name, rules }) => [name, ...new Set(rules.map(({ reason }) => reason))]));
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
