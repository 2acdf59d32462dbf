import { execa } from 'execa';
import { readdir, rm, writeFile } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { CHART, generateFiles } from './files.ts';

const ROOT = resolve(import.meta.dirname, '../..');

const { stdout: kubectl } = await execa(join(ROOT, 'scripts/kubectl.sh'), { stderr: 'inherit' });
const files = await generateFiles(ROOT, kubectl);
// Delete the generated templates first, so that none is left over from a removed component.
const templates = join(ROOT, CHART, 'templates');
for (const name of await readdir(templates)) {
  if (name.endsWith('.yaml')) await rm(join(templates, name));
}
for (const [path, text] of files) await writeFile(join(ROOT, path), text);
