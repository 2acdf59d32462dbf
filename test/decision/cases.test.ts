import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { beforeAll, describe, expect, test, vi } from 'vitest';
import { ROWS, RULES } from '../../src/decision/table.ts';
import { REASONS } from '../../src/decision/situation.ts';
import { findCitations, findWrongCitations } from './citations.ts';
import { parse } from './dsl.ts';
import { playByMetrics } from './play-by-metrics.ts';
import { play } from './play.ts';

/** UPDATE_CASES=1 writes what happens as what is expected: read the diff against the table. */
const UPDATE = process.env['UPDATE_CASES'] === '1';
const FOLDER = new URL('cases/', import.meta.url);
const PAGE = new URL('../../docs/dev/decision.md', import.meta.url);
const DOCS = readFileSync(PAGE, 'utf8');
const RULE_ROWS = /(^\| row \| rules \|.*\n\|[-|]+\|\n)(?:\|.*\n)*/m;
const FILES = readdirSync(FOLDER).filter((name) => name.endsWith('.txt'));

interface TextCase {
  readonly line: number;
  readonly comment: string;
  readonly description: string;
  readonly expected: string;
}

/** Cases are paragraphs: comments, a description (long ones go on indented), `----`, expected lines. */
function parseCases(file: string): readonly TextCase[] {
  const text = readFileSync(new URL(file, FOLDER), 'utf8');
  let line = 1;
  const cases: TextCase[] = [];
  for (const paragraph of text.split(/\n\n+/)) {
    const lines = paragraph.split('\n');
    const comment = lines.filter((one) => one.startsWith('#'));
    const body = lines
      .filter((one) => !one.startsWith('#'))
      .join('\n')
      .trim();
    if (body !== '') cases.push({ line: line + comment.length, ...parseCase(body, comment) });
    line += lines.length + 1;
  }
  return cases;
}

function parseCase(body: string, comment: readonly string[]): Omit<TextCase, 'line'> {
  const [description = '', expected, ...more] = body.split(/^----$/m);
  if (expected === undefined || more.length > 0) throw new Error(`one ---- is needed in\n${body}`);
  return {
    comment: comment.join('\n'),
    description: description.trim(),
    expected: expected.trim(),
  };
}

function formatCase({ comment, description }: TextCase, outcome: string): string {
  return [comment, description, '----', outcome].filter((part) => part !== '').join('\n');
}

async function getOutcome({ description }: TextCase): Promise<string> {
  const parsed = parse(description.replaceAll(/\s*\n\s+/g, ' '));
  return parsed.words.has('metrics') ? playByMetrics(parsed) : play(parsed);
}

/** The rows that gave the case its verdict, or began its leadership transfer. */
async function findDecidingRows(one: TextCase): Promise<readonly string[]> {
  const spies = ROWS.flatMap(({ name, rules }) => rules.map((rule) => ({ name, spy: vi.spyOn(rule, 'outcome') })));
  try {
    const [, reason] = (await getOutcome(one)).split(/\s/, 2);
    const deciding = spies.filter(({ spy }) =>
      spy.mock.results.some(
        (result) =>
          result.type === 'return' &&
          (result.value.kind === 'handOff' || (result.value.kind !== 'prove' && result.value.reason === reason)),
      ),
    );
    return deciding.map(({ name }) => name);
  } finally {
    for (const { spy } of spies) spy.mockRestore();
  }
}

const decidedBy = new Set<string>();

beforeAll(() => {
  for (const rule of RULES) {
    const { applies } = rule;
    vi.spyOn(rule, 'applies').mockImplementation((c) => {
      const outcome = applies(c);
      if (outcome !== false) decidedBy.add(rule.id);
      return outcome;
    });
  }
});

for (const file of UPDATE ? FILES : []) {
  const paragraphs = await Promise.all(parseCases(file).map(async (one) => formatCase(one, await getOutcome(one))));
  writeFileSync(new URL(file, FOLDER), `${paragraphs.join('\n\n')}\n`);
}

describe.each(FILES)('%s', (file) => {
  const cases = parseCases(file);
  test.each(cases)('line $line: $description', async (one) => {
    expect(await getOutcome(one)).toBe(one.expected);
  });
  test('cites the rows that decide its cases', async () => {
    const decided = [];
    for (const one of cases) decided.push({ comment: one.comment, rows: await findDecidingRows(one) });
    expect(findWrongCitations(decided, ({ rows }) => rows)).toEqual([]);
  });
});

describe('the cases together', () => {
  const outcomes = FILES.flatMap((file) => parseCases(file).map((one) => one.expected));
  test.each(REASONS)('include one that ends with %s', (reason) => {
    expect(outcomes.filter((text) => text.split(/\s/, 2)[1] === reason)).not.toEqual([]);
  });
  test.each(RULES.map(({ id }) => id))('include one that rule %s decides', (id) => {
    expect([...decidedBy]).toContain(id);
  });
  test('name no reason that the table does not have', () => {
    const named = outcomes.map((text) => text.split(/\s/, 2)[1]);
    expect(named.filter((reason) => !REASONS.some((known) => known === reason))).toEqual([]);
  });

  const comments = FILES.map((file) => ({
    file,
    comments: parseCases(file)
      .map(({ comment }) => comment)
      .join('\n'),
  }));

  test('name every clause of docs/dev/decision.md, and none that it does not have', () => {
    const clauses = [...DOCS.matchAll(/^#### (.+)$/gm)].map(([, title]) => title);
    const named = comments.flatMap((one) =>
      [...one.comments.matchAll(/clause ("[^"]+"|\d+)/gi)].map(([, title = '']) => title.replaceAll('"', '')),
    );
    expect(new Set(named)).toEqual(new Set(clauses));
  });

  test('are in the files that docs/dev/decision.md lists for each row', () => {
    const rows = ROWS.map(({ name, rules }) => {
      const files = comments.filter((one) => findCitations(one.comments).some((cited) => cited.name === name));
      expect(files, `files with a comment that cites ${name}`).not.toEqual([]);
      const names = files.map(({ file }) => file.replace('.txt', '')).join(', ');
      const ids = rules.map(({ id }) => `\`${id}\``);
      return `| \`${name}\` | ${ids.join(', ')} | ${names} |\n`;
    });
    const text = DOCS.replace(RULE_ROWS, (_, head: string) => head + rows.join(''));
    if (process.env['UPDATE_DOCS']) writeFileSync(PAGE, text);
    expect(text).toContain(rows.join(''));
    expect(readFileSync(PAGE, 'utf8')).toBe(text);
  });
});
