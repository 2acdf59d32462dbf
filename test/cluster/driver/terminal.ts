// Runs commands of the docs, and those that etcd-guard prints, as a user would paste them.
import assert from 'node:assert/strict';
import { mkdirSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { Invocation, type Outcome, type RunOptions } from './programs.ts';
import { getScope } from './scope.ts';
import { waitUntil } from './wait.ts';

/** Returns the indented blocks of commands in the output of `etcd-guard restore`. */
export function findPrintedBlocks(output: string): string[] {
  return output.match(/(^ +(etcd-guard|kubectl) .*\n?)+/gm) ?? [];
}

/** Returns the line that applies the manifests of the `init` command in a refusal. */
export function findPrintedInit(output: string): string {
  const init = findPrintedBlocks(output).find((block) => block.includes(' init '));
  assert.ok(init, output);
  return `${init.trim()} | kubectl apply -f -`;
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
    // Node's pipes are sockets, on which bash may read ~/.bashrc as if sshd had started it.
    return this.start(['bash', '--norc', '-ec', commands], options).outcome;
  }

  /** Like `attempt`, but throws if a command fails. Returns standard output and standard error. */
  async paste(commands: string, options?: RunOptions): Promise<string> {
    const { exitCode, output } = await this.attempt(commands, options);
    assert.ok(exitCode === 0, `${commands} ended with ${exitCode}:\n${output}`);
    return output;
  }

  /** Runs the command on a pseudo-terminal, and types the text once it has printed this line. Returns all output. */
  async interact(command: string, line: RegExp, text: string): Promise<string> {
    const script = process.platform === 'darwin' ? ['/dev/null', 'bash', '-c', command] : ['-ec', command, '/dev/null'];
    const input = Promise.withResolvers<string>();
    const invocation = this.start(['script', '-q', ...script], { input: input.promise });
    await waitUntil(`the terminal shows ${line}`, () => line.test(invocation.output) || invocation.hasEnded);
    input.resolve(text);
    const { exitCode, output } = await invocation.outcome;
    assert.ok(exitCode === 0, `${command} ended with ${exitCode}:\n${output}`);
    return output;
  }

  listFiles(): string[] {
    return readdirSync(this.directory);
  }
}
