import assert from 'node:assert/strict';
import { join } from 'node:path';
import { readBlock, type BlockId } from '../../harness/docs/blocks.ts';
import { addToPath, quote } from '../driver/context.ts';
import type { Outcome } from '../driver/programs.ts';
import type { Terminal } from '../driver/terminal.ts';
import { pause } from '../driver/wait.ts';
import type { RepairedEtcd } from './etcd.ts';
import { retry } from './retry.ts';

type Words = Readonly<Record<string, string>>;

interface FollowOptions {
  /** What the user types. */
  readonly input?: string;
  /** Changes the commands, where they can't run as they are written. */
  readonly edit?: (commands: string) => string;
}

/** Puts the page's `etcd-guard restore NAME -n NS` in the PATH, as the script that builds and runs it. */
export function installCommand(checkout: string): void {
  const script = `[ "$1 $3" = 'restore -n' ] || { echo "an unknown command: etcd-guard $*" >&2; exit 2; }
name="$2" namespace="$4"
shift 4
exec ${quote(join(checkout, 'scripts/restore.sh'))} "$namespace" "$name" "$@"`;
  addToPath('etcd-guard', script);
}

/** Somebody who follows docs/repair.md or docs/replace-member.md. */
export class Page {
  readonly #etcd: RepairedEtcd;
  readonly #terminal: Terminal;

  constructor(etcd: RepairedEtcd, terminal: Terminal) {
    this.#etcd = etcd;
    this.#terminal = terminal;
  }

  /** Pastes the block, with its words in capitals replaced. Returns standard output. */
  async follow(block: BlockId, words: Words = {}, options: FollowOptions = {}): Promise<string> {
    const { exitCode, output, stdout } = await this.#attempt(block, words, options);
    assert.ok(exitCode === 0, `the block ${block} ended with ${exitCode}:\n${output}`);
    return stdout;
  }

  /** Follows the block again and again, until it succeeds. */
  async repeat(block: BlockId, words: Words): Promise<void> {
    await retry(`the block ${block} succeeds`, () => this.follow(block, words));
  }

  /** Follows the block again and again, until it prints this text. It need not succeed. */
  watch(block: BlockId, words: Words, text: RegExp): Promise<RegExpExecArray> {
    return retry(`the block ${block} prints ${text}`, async () => {
      const { output } = await this.#attempt(block, words);
      const match = text.exec(output);
      assert.ok(match, output);
      return match;
    });
  }

  /** Runs the command that etcd-guard prints when it denies the deletion of the pod's PVC. */
  async pasteReplacement(pod: string): Promise<void> {
    const advice = /^Next: to replace the member and its volume.*:\n(.+)/m;
    const [, command = ''] = await this.watch('docs/replace-member.md:refusal', { PVC: `data-${pod}` }, advice);
    // etcd changes its member list only once all members have been connected for five seconds.
    await pause(5_000);
    await this.#terminal.paste(command);
  }

  #attempt(block: BlockId, words: Words, { input = '', edit }: FollowOptions = {}): Promise<Outcome> {
    const { namespace, name, etcdctlFlags } = this.#etcd;
    const etcdctl = ['etcdctl', ...etcdctlFlags.map(quote)].join(' ');
    const filledIn = readBlock(block, { NS: namespace, NAME: name, CONTAINER: 'etcd', ...words });
    const commands = filledIn.replaceAll('etcdctl', () => etcdctl);
    return this.#terminal.attempt(edit?.(commands) ?? commands, { input });
  }
}
