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
