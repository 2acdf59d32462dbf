import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { buildPassages } from './passages.ts';
import type { Results } from './results.ts';

export const PAGES = ['README.md', 'docs/reference/performance.md', 'docs/dev/benchmark.md'];
const ROOT = join(import.meta.dirname, '../..');
/** A marker, an empty line, and the passage that it names: everything up to the next empty line. */
const PASSAGE = /^<!-- bench: ([\w-]+) -->\n\n(?:.+\n)+/gm;

/** Returns the passages of the docs that a run has measured, each under its marker. */
export function formatMarkdown(results: Results): string {
  return [...buildPassages(results)].map(([name, text]) => formatPassage(name, text)).join('\n');
}

/** Returns the page with the figures of a run. Those of parts that did not run stay as they are. */
export function updatePage(page: string, results: Results): string {
  const passages = buildPassages(results);
  return page.replaceAll(PASSAGE, (whole, name: string) => {
    const text = passages.get(name);
    return text === undefined ? whole : formatPassage(name, text);
  });
}

export async function updateDocs(results: Results): Promise<void> {
  for (const page of PAGES) {
    const path = join(ROOT, page);
    await writeFile(path, updatePage(await readFile(path, 'utf8'), results));
  }
}

function formatPassage(name: string, text: string): string {
  return `<!-- bench: ${name} -->\n\n${text}\n`;
}
