import { join } from 'node:path';
import { readBlock, type BlockId } from '../../harness/docs/blocks.ts';
import { addKubectlPlugin, addToPath, quote } from '../driver/context.ts';
import { run } from '../driver/programs.ts';
import { getScope } from '../driver/scope.ts';
import { Terminal } from '../driver/terminal.ts';

/** Each takes 10 s, and the API server drops its idle connections after 90 s. */
const MAX_TRIES = 10;

/** Builds the command `etcd-guard`, and puts it in the PATH, also as a plugin of kubectl. */
export async function installCommand(): Promise<void> {
  const build = join(getScope().directory, 'build');
  await run('node_modules/.bin/rolldown', ['--config', 'rolldown.config.ts', '--dir', build]);
  const script = `exec ${quote(process.execPath)} ${quote(join(build, 'main.js'))} "$@"`;
  addToPath('etcd-guard', script);
  addKubectlPlugin(script);
}

/** The terminal of somebody who repairs etcd after losing nodes, and answers the restore's question with yes. */
export class RepairTerminal extends Terminal {
  readonly #namespace: string;
  readonly #afterCommand: (() => Promise<void>) | undefined;

  constructor(namespace: string, afterCommand?: () => Promise<void>) {
    super({ input: 'yes\n' });
    this.#namespace = namespace;
    this.#afterCommand = afterCommand;
  }

  /** As the page says, it repeats a command whose review went to a replica on a lost node. */
  override async paste(commands: string): Promise<string> {
    const outputs: string[] = [];
    for (const command of commands.split('&&\n')) {
      outputs.push(await this.#repeat(command, MAX_TRIES));
      await this.#afterCommand?.();
    }
    return outputs.join('\n');
  }

  follow(block: BlockId, values: Readonly<Record<string, string>> = {}): Promise<string> {
    return this.paste(readBlock(block, { NS: this.#namespace, NAME: 'etcd', CONTAINER: 'etcd', ...values }));
  }

  async #repeat(command: string, tries: number): Promise<string> {
    const { exitCode, output } = await this.attempt(command);
    if (tries > 1 && output.includes('failed calling webhook')) return this.#repeat(command, tries - 1);
    if (exitCode !== 0) throw new Error(`${command} ended with ${exitCode}:\n${output}`);
    return output;
  }
}
