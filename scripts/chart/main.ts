import { execa } from 'execa';
import { writeFile } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { copyIntoChart, renderManifests } from './files.ts';

const ROOT = resolve(import.meta.dirname, '../..');

async function write(files: ReadonlyMap<string, string>): Promise<void> {
  for (const [path, text] of files) await writeFile(join(ROOT, path), text);
}

const { stdout: helm } = await execa(join(ROOT, 'scripts/helm.sh'), { stderr: 'inherit' });
// The chart can't be rendered without its files.
await write(await copyIntoChart(ROOT));
await write(await renderManifests(ROOT, helm));
