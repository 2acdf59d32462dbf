import { readFile, writeFile } from 'node:fs/promises';
import { describe, expect, test } from 'vitest';
import { formatHelp } from '../../src/cli/help.ts';
import { COMMANDS, type Option } from '../../src/cli/options.ts';

describe.each([...COMMANDS])('help of %s', (name, { options }) => {
  const text = formatHelp(name);

  test('has each option on a line of its own', () => {
    for (const { flags } of options) expect(text).toContain(`\n  ${flags}`);
  });

  test('lists all choices of each option', () => {
    for (const { choices = [] } of options) {
      for (const value of choices) expect(text).toContain(value);
    }
  });

  test('begins with its own usage line, and is listed in the overview', () => {
    expect(text).toMatch(new RegExp(`^Usage: etcd-guard ${name}\\b`));
    expect(formatHelp(null)).toMatch(new RegExp(`^  etcd-guard ${name}\\b`, 'm'));
  });
});

test.each([null, ...COMMANDS.keys()])('the help of %s fits in 100 columns', (topic) => {
  expect(
    formatHelp(topic)
      .split('\n')
      .filter((line) => line.length > 100),
  ).toEqual([]);
});

const DOCS = new URL('../../docs/command-line.md', import.meta.url);
const TABLE = /\| flag \| default \| meaning \|\n(\|.*\n)+/;

function row(option: Option): string {
  const cells = [
    `\`${option.flags.replace(', ', '`, `').replace('|', '\\|')}\``,
    option.default === undefined ? '' : `\`${option.default}\``,
    option.repeatable === true ? `${option.description} (repeatable)` : option.description,
  ];
  return `| ${cells.join(' | ')} |`.replace('|  |', '| |');
}

test('docs/command-line.md lists the same options of serve as the help', async () => {
  const rows = COMMANDS.get('serve')?.options.map(row) ?? [];
  const table = ['| flag | default | meaning |', '|---|---|---|', ...rows, ''].join('\n');
  if (process.env['UPDATE_DOCS']) {
    const page = await readFile(DOCS, 'utf8');
    await writeFile(
      DOCS,
      page.replace(TABLE, () => table),
    );
  }
  expect(TABLE.exec(await readFile(DOCS, 'utf8'))?.[0]).toBe(table);
});
