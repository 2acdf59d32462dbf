// Runs the commands of docs/repair.md, and those that `etcd-guard restore` prints, as a user would paste them.
import { execa } from 'execa';
import assert from 'node:assert/strict';
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { FOLDER, log } from './log.ts';
import { ROOT, run } from './programs.ts';

const BUILD = join(FOLDER, 'build');
const BIN = join(FOLDER, 'bin');
/** Each takes 10 s, and the API server drops its idle connections after 90 s. */
const MAX_TRIES = 10;
let built: Promise<void> | undefined;

async function install(): Promise<void> {
  await run('node_modules/.bin/rolldown', ['--config', 'rolldown.config.ts', '--dir', BUILD]);
  mkdirSync(BIN);
  const script = `#!/bin/sh\nexec '${process.execPath}' '${BUILD}/main.js' "$@"\n`;
  writeFileSync(join(BIN, 'etcd-guard'), script, { mode: 0o755 });
}

/** A shell in an empty directory, with `etcd-guard` in its PATH. It answers the restore's question with yes. */
export class Terminal {
  readonly #namespace: string;
  readonly #directory: string;

  constructor(namespace: string) {
    this.#namespace = namespace;
    this.#directory = join(FOLDER, `${namespace}-terminal`);
    mkdirSync(this.#directory);
  }

  /**
   * Returns the output, and throws if a command fails. As the page says, it repeats a command whose review went to a
   * replica on a lost node.
   */
  async paste(commands: string): Promise<string> {
    await (built ??= install());
    const outputs: string[] = [];
    for (const command of commands.split('&&\n')) {
      let result = await this.#run(command);
      for (let tries = 1; tries < MAX_TRIES && result.all.includes('failed calling webhook'); tries++)
        result = await this.#run(command);
      const { exitCode, all } = result;
      assert.equal(exitCode, 0, `${command} ended with ${exitCode}:\n${all}`);
      outputs.push(all);
    }
    return outputs.join('\n');
  }

  async #run(commands: string) {
    log(`$ ${commands}`);
    const child = execa('bash', ['-c', commands], {
      cwd: this.#directory,
      env: { PATH: [BIN, process.env['PATH']].join(delimiter) },
      input: 'yes\n',
      all: true,
      reject: false,
    });
    for await (const line of child.iterable({ from: 'all' })) log(line);
    const { exitCode, all } = await child;
    return { exitCode, all };
  }

  /** Pastes the block of the page that has this name, with its words in capitals replaced. */
  follow(block: string, words: Readonly<Record<string, string>> = {}): Promise<string> {
    const page = readFileSync(join(ROOT, 'docs/repair.md'), 'utf8');
    const commands = new RegExp(`\`\`\`sh ${block}\\n([^\`]+)`).exec(page)?.[1];
    assert.ok(commands, `docs/repair.md has no block ${block}`);
    const values: Readonly<Record<string, string>> = { NS: this.#namespace, NAME: 'etcd', ...words };
    return this.paste(commands.trim().replaceAll(/\b[A-Z]+\b/g, (word) => values[word] ?? word));
  }

  listFiles(): string[] {
    return readdirSync(this.#directory);
  }
}

/** Returns the indented blocks of commands in the output of `etcd-guard restore`. */
export function findPrintedBlocks(output: string): string[] {
  return output.match(/(^ +(etcd-guard|kubectl) .*\n?)+/gm) ?? [];
}
