import { readFile, writeFile } from 'node:fs/promises';
import { cpus } from 'node:os';
import { join } from 'node:path';
import { PART_NAMES } from './part-names.ts';
import type { Measured } from './result.ts';

const PAGES = ['README.md', 'docs/performance.md'].map((page) => join(import.meta.dirname, '..', page));
/** A marker, an empty line, and the passage that it names: everything up to the next empty line. */
const PASSAGE = /^<!-- bench: ([\w-]+) -->\n\n((?:.+\n)+)/gm;

/** Returns the passages of the docs that a run has measured, each under its marker. */
export function formatMarkdown(measured: Measured): string {
  return Object.entries(buildPassages(measured, ''))
    .map(([name, text]) => formatPassage(name, text))
    .join('\n');
}

/** Returns the page with the figures of a run. Those of parts that did not run, or failed, stay as they are. */
export function updatePage(page: string, measured: Measured): string {
  return page.replaceAll(PASSAGE, (whole, name: string, old: string) => {
    const text = buildPassages(measured, old)[name];
    return text === undefined ? whole : formatPassage(name, text);
  });
}

export async function updateDocs(measured: Measured): Promise<void> {
  for (const path of PAGES) await writeFile(path, updatePage(await readFile(path, 'utf8'), measured));
}

export function formatTable(columns: readonly string[], lines: readonly (readonly string[])[]): string {
  return [formatRow(columns), `|${'---|'.repeat(columns.length)}`, ...lines.map(formatRow)].join('\n');
}

function formatRow(cells: readonly string[]): string {
  return `|${cells.map((cell) => (cell === '' ? ' ' : ` ${cell} `)).join('|')}|`;
}

function formatPassage(name: string, text: string): string {
  return `<!-- bench: ${name} -->\n\n${text}\n`;
}

function buildPassages(measured: Measured, oldFigures: string): Readonly<Record<string, string>> {
  const ofParts = [...measured.results.values()].flatMap(({ passages = {} }) => Object.entries(passages));
  return {
    machine: describeMachine(measured),
    figures: formatFigures(measured, oldFigures),
    ...Object.fromEntries(ofParts),
  };
}

function describeMachine({ options }: Measured): string {
  const processors = cpus();
  const model = processors[0]?.model.trim() ?? 'unknown';
  const command = options.quick ? 'npm run bench -- --quick' : 'npm run bench';
  return `Measured by \`${command}\` with Node ${process.versions.node} on ${processors.length} processors (${model}).`;
}

function formatFigures({ results }: Measured, oldFigures: string): string {
  const rows = PART_NAMES.flatMap((name) => {
    const part = `\`${name}\``;
    const figures = results.get(name)?.figures ?? [];
    return figures.length > 0
      ? figures.map(({ what, value }) => formatRow([what, value, part]))
      : oldFigures.split('\n').filter((row) => row.endsWith(`| ${part} |`));
  });
  return [formatTable(['', 'figure', '`npm run bench -- --only`'], []), ...rows].join('\n');
}
