import { writeFile } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { generateFiles } from './files.ts';

const ROOT = resolve(import.meta.dirname, '../..');

for (const [path, text] of await generateFiles(ROOT)) await writeFile(join(ROOT, path), text);
