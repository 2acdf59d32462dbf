// Runs commands of the docs, and those that etcd-guard prints, as a user would paste them.
import assert from 'node:assert/strict';
import { mkdirSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { readPage } from '../../harness/docs/installation-pages.ts';
import { Invocation, type Outcome, type RunOptions } from './programs.ts';
import { getScope } from './scope.ts';

/** A block of a page that begins with "```sh NAME". */
export interface Block {
  readonly commands: string;
  /** The `text` blocks between this block and the next one with commands. */
  readonly shownOutput: string;
}

export function readBlock(page: string, name: string): Block {
  const blocks = [...readPage(page).matchAll(/^( *)```(\w.*)\n([^]*?)\n\1```$/gm)].map(
    ([, indent = '', kind = '', text = '']) => ({ kind, text: text.replaceAll(new RegExp(`^${indent}`, 'gm'), '') }),
  );
  const index = blocks.findIndex(({ kind }) => kind === `sh ${name}`);
  const commands = blocks[index]?.text;
  assert.ok(commands, `${page} has no block ${name}`);
  const next = blocks.findIndex(({ kind }, other) => other > index && kind.startsWith('sh'));
  const shown = blocks.slice(index + 1, next < 0 ? undefined : next).filter(({ kind }) => kind === 'text');
  return { commands, shownOutput: shown.map(({ text }) => text).join('\n') };
}

export const REPAIR_PAGES = ['docs/replace-member.md', 'docs/repair.md'];

/** Returns the commands of a block, from the first page about repairs that has it. */
export function readRepairCommands(name: string): string {
  const page = REPAIR_PAGES.find((path) => readPage(path).includes(`\`\`\`sh ${name}\n`));
  assert.ok(page, `none of ${REPAIR_PAGES.join(', ')} has a block ${name}`);
  return readBlock(page, name).commands;
}

/** Replaces the placeholders, which are words in capitals. */
export function fillIn(commands: string, values: Readonly<Record<string, string>>): string {
  return commands.replaceAll(/\b[A-Z]+\b/g, (word) => values[word] ?? word);
}

/** Returns the indented blocks of commands in the output of `etcd-guard restore`. */
export function findPrintedBlocks(output: string): string[] {
  return output.match(/(^ +(etcd-guard|kubectl) .*\n?)+/gm) ?? [];
}

/** A user's shell. By default it is in a new, empty directory of the scenario. */
export class Terminal {
  readonly directory: string;
  readonly #options: RunOptions;

  constructor(options: RunOptions = {}) {
    this.directory = options.cwd ?? join(getScope().directory, 'terminal');
    this.#options = { ...options, cwd: this.directory };
    mkdirSync(this.directory, { recursive: true });
  }

  start([program = '', ...words]: readonly string[], options: RunOptions = {}): Invocation {
    const env = { ...this.#options.env, ...options.env };
    return new Invocation(program, words, { ...this.#options, ...options, env });
  }

  /** Runs the commands in a shell that ends at the first one that fails. */
  async attempt(commands: string, options?: RunOptions): Promise<Outcome> {
    return this.start(['bash', '-ec', commands], options).outcome;
  }

  /** Like `attempt`, but throws if a command fails. Returns standard output and standard error. */
  async paste(commands: string, options?: RunOptions): Promise<string> {
    const { exitCode, output } = await this.attempt(commands, options);
    assert.ok(exitCode === 0, `${commands} ended with ${exitCode}:\n${output}`);
    return output;
  }

  listFiles(): string[] {
    return readdirSync(this.directory);
  }
}
