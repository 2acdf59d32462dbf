import assert from 'node:assert/strict';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fillIn, readBlock, type BlockId } from '../../harness/docs/blocks.ts';
import { addKubectlPlugin, addToPath, quote } from '../driver/context.ts';
import type { Outcome, RunOptions } from '../driver/programs.ts';
import { getScope } from '../driver/scope.ts';
import type { Terminal } from '../driver/terminal.ts';
import type { RepairedEtcd } from './etcd.ts';
import { retry } from './retry.ts';

type Words = Readonly<Record<string, string>>;

interface FollowOptions extends Pick<RunOptions, 'env' | 'input'> {
  /** The pause between two commands of the block. */
  readonly pauseSeconds?: number;
}

/** Changes commands whose words in capitals have been replaced. */
export type Edit = (commands: string) => string;

interface Addition {
  readonly command: string;
  readonly options: string;
}

const KUBERC = `apiVersion: kubectl.config.k8s.io/v1beta1
kind: Preference
defaults:
  - command: delete
    options: [{ name: interactive, default: 'true' }]
`;

/** Makes kubectl ask before each deletion, and gives these answers. */
export function answerPrompts(...answers: readonly string[]): FollowOptions {
  const home = join(getScope().directory, 'home');
  mkdirSync(join(home, '.kube'), { recursive: true });
  writeFileSync(join(home, '.kube/kuberc'), KUBERC);
  return { env: { HOME: home, KUBERC: '' }, input: answers.map((answer) => `${answer}\n`).join('') };
}

/**
 * Installs `etcd-guard` and its kubectl plugin. The pages' `etcd-guard restore NAME -n NS` becomes the script
 * that builds and runs it.
 */
export function installCommand(checkout: string): void {
  const main = `${quote(process.execPath)} ${quote(join(checkout, 'src/main.ts'))}`;
  const script = `[ "$1 $3" = 'restore -n' ] || exec ${main} "$@"
name="$2" namespace="$4"
shift 4
exec ${quote(join(checkout, 'scripts/restore.sh'))} "$namespace" "$name" "$@"`;
  addToPath('etcd-guard', script);
  addKubectlPlugin(`exec ${main} "$@"`);
}

/** Somebody who follows the repair pages. */
export class Page {
  readonly #etcd: RepairedEtcd;
  readonly #terminal: Terminal;
  readonly #additions: Addition[] = [];
  readonly #edits: Edit[] = [];

  constructor(etcd: RepairedEtcd, terminal: Terminal) {
    this.#etcd = etcd;
    this.#terminal = terminal;
  }

  /** From now on, adds options to this command in each block. Only for options that the page tells the reader to add. */
  addOptions(command: string, options: string): void {
    this.#additions.push({ command, options: options.trim() });
  }

  /** From now on, edits each block. Only for edits that the page tells the reader to make. */
  addEdit(edit: Edit): void {
    this.#edits.push(edit);
  }

  /** Pastes the block, with its words in capitals replaced. */
  attempt(block: BlockId, words: Words = {}, { pauseSeconds, ...options }: FollowOptions = {}): Promise<Outcome> {
    const commands = this.#read(block, words);
    const paced = pauseSeconds === undefined ? commands : commands.replaceAll('&&', `&& sleep ${pauseSeconds} &&`);
    return this.#terminal.attempt(paced, options);
  }

  /** Like `attempt`, but throws if the block fails. Returns standard output. */
  async follow(block: BlockId, words: Words = {}, options: FollowOptions = {}): Promise<string> {
    const { exitCode, output, stdout } = await this.attempt(block, words, options);
    assert.ok(exitCode === 0, `the block ${block} ended with ${exitCode}:\n${output}`);
    return stdout;
  }

  /** Follows the block again and again, until it succeeds. */
  repeat(block: BlockId, words: Words): Promise<string> {
    return retry(`the block ${block} succeeds`, () => this.follow(block, words));
  }

  /** Follows the block again and again, until it prints this text. It need not succeed. */
  watch(block: BlockId, words: Words, text: RegExp): Promise<RegExpExecArray> {
    return retry(`the block ${block} prints ${text}`, async () => {
      const { output } = await this.attempt(block, words);
      const match = text.exec(output);
      assert.ok(match, output);
      return match;
    });
  }

  /** Pastes a block that opens a shell in a pod, and types the commands there. Returns what the terminal has shown. */
  typeInShell(block: BlockId, words: Words, commands: string): Promise<string> {
    return this.#terminal.interact(this.#read(block, words), /see a command prompt/, `${commands}exit\n`);
  }

  #read(block: BlockId, words: Words): string {
    const { namespace, name } = this.#etcd;
    let commands = readBlock(block);
    for (const { command, options } of this.#additions) {
      commands = commands.replaceAll(command, () => `${command} ${options}`);
    }
    const filledIn = fillIn(commands, { NS: namespace, NAME: name, CONTAINER: 'etcd', ...words });
    return this.#edits.reduce((text, edit) => edit(text), filledIn);
  }
}
