import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { ROOT } from '../../deploy/manifests.ts';

/** Reads a file of the repository. */
export function readPage(path: string): string {
  return readFileSync(join(ROOT, path), 'utf8');
}

/** Returns the command that the docs give to switch etcd-guard off. */
export function readOffSwitch(): string {
  const [, command] = /```sh switch-off\n *(.+)/.exec(readPage('docs/guard-down.md')) ?? [];
  if (command === undefined) throw new Error('docs/guard-down.md has no block switch-off');
  return command;
}

/** Returns kubectl's arguments for the off switch. A server without admission policies gets all but the last. */
export function readOffSwitchArguments(hasPolicies: boolean): readonly string[] {
  return readOffSwitch()
    .split(' ')
    .slice(1, hasPolicies ? undefined : -1);
}

/**
 * Returns the commands of a section of a page, without those of its subsections: each fenced block that names this
 * language, by default none. A block in a numbered step loses its indentation.
 */
export function readBlocks(page: string, heading: string, language = ''): readonly string[] {
  const sections = readPage(page).split(/^#+ /m);
  const section = sections.find((text) => text.startsWith(`${heading}\n`)) ?? '';
  const blocks = [...section.matchAll(/^( *)```(.*)\n([^]*?)^\1```$/gm)]
    .filter(([, , named = '']) => named.split(' ')[0] === language || (language === '' && named.startsWith('sh')))
    .map(([, indent = '', , block = '']) => block.replaceAll(new RegExp(`^${indent}`, 'gm'), ''));
  if (blocks.length === 0) throw new Error(`${page} has no commands under "${heading}"`);
  return blocks;
}

export function readUpgradeBlocks(heading: string): readonly string[] {
  return readBlocks('docs/upgrading.md', heading);
}
