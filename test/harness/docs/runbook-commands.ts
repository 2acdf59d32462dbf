import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { ROOT } from '../../deploy/manifests.ts';
import { readPage } from './pages.ts';

/** Lists the commands in a runbook's indented blocks, with continuation lines joined. */
export function listRunbookCommands(file: string): readonly string[] {
  const text = readPage(`docs/runbooks/${file}`).replaceAll(/ \\\n +/g, ' ');
  return text.match(/(?<=^ {4,})kubectl .*$/gm) ?? [];
}

export function listRunbooks(): readonly string[] {
  return readdirSync(join(ROOT, 'docs/runbooks'));
}
