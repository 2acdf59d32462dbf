import { resolve } from 'node:path';
import type { Invocation } from '../driver/programs.ts';
import { Terminal } from '../driver/terminal.ts';

type Variables = Readonly<Record<string, string>>;

/** The command under judgement, for one etcd. What it prints goes into the log, and is never judged. */
export class Command {
  readonly #terminal = new Terminal();
  readonly #words: readonly string[];

  /** In `line`, NS and NAME stand for the namespace and the StatefulSet. Without them, they are appended. */
  constructor(line: string, namespace: string) {
    const words = line.trim().split(/\s+/);
    const values: Variables = { NS: namespace, NAME: 'etcd' };
    if (!words.includes('NS')) words.push('NS', 'NAME');
    this.#words = words.map((word) => values[word] ?? (/^[^-].*\//.test(word) ? resolve(word) : word));
  }

  get directory(): string {
    return this.#terminal.directory;
  }

  start(flags: readonly string[], variables: Variables = {}): Invocation {
    return this.#terminal.start([...this.#words, ...flags], { env: { TMPDIR: this.directory, ...variables } });
  }

  /** Returns the exit code, or null if a signal has ended the command. */
  async run(flags: readonly string[], variables: Variables = {}): Promise<number | null> {
    return (await this.start(flags, variables).outcome).exitCode;
  }
}
