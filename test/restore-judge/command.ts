import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { appendFileSync, mkdirSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { createInterface } from 'node:readline';

/** A command that takes longer is killed. */
const TIMEOUT_MS = 900_000;

export interface Invocation {
  /** Also the id of its process group. */
  readonly pid: number | undefined;
  /** Null if a signal has ended it. */
  readonly exitCode: Promise<number | null>;
  hasEnded(): boolean;
  /** Signals the whole process group, as a terminal does. */
  kill(signal: NodeJS.Signals): void;
}

/** The command under judgement, for one etcd. What it prints goes into a log, and is never judged. */
export class Command {
  readonly folder: string;
  readonly #words: readonly string[];
  readonly #started: Invocation[] = [];
  readonly #createdMs = performance.now();
  #isClosed = false;

  /** In `line`, NS and NAME stand for the namespace and the StatefulSet. Without them, they are appended. */
  constructor(line: string, namespace: string, folder: string) {
    const words = line.trim().split(/\s+/);
    const values: Record<string, string> = { NS: namespace, NAME: 'etcd' };
    if (!words.includes('NS')) words.push('NS', 'NAME');
    this.#words = words.map((word) => values[word] ?? (/^[^-].*\//.test(word) ? resolve(word) : word));
    this.folder = folder;
    mkdirSync(folder);
  }

  log(line: string): void {
    const seconds = ((performance.now() - this.#createdMs) / 1000).toFixed(1);
    if (!this.#isClosed) appendFileSync(join(this.folder, 'log'), `${seconds.padStart(6)} ${line}\n`);
  }

  start(flags: readonly string[], variables: Readonly<Record<string, string>> = {}): Invocation {
    if (this.#isClosed) throw new Error('the run has ended');
    const [program = '', ...words] = [...this.#words, ...flags];
    const number = this.#started.length + 1;
    const log = (line: string): void => this.log(`[${number}] ${line}`);
    log(`$ ${program} ${words.join(' ')}`);
    const env = { ...process.env, TMPDIR: this.folder, ...variables };
    const child = spawn(program, words, { cwd: this.folder, env, detached: true, stdio: ['ignore', 'pipe', 'pipe'] });
    for (const stream of [child.stdout, child.stderr]) createInterface(stream).on('line', log);
    const hasEnded = (): boolean => (child.exitCode ?? child.signalCode) !== null;
    const kill = (signal: NodeJS.Signals): void => {
      if (child.pid !== undefined && !hasEnded()) process.kill(-child.pid, signal);
    };
    setTimeout(kill, TIMEOUT_MS, 'SIGKILL').unref();
    const exitCode = once(child, 'exit').then(() => {
      log(`ended with ${child.exitCode ?? child.signalCode}`);
      return child.exitCode;
    });
    const invocation = { pid: child.pid, exitCode, hasEnded, kill };
    this.#started.push(invocation);
    return invocation;
  }

  close(): void {
    this.#isClosed = true;
    for (const invocation of this.#started) invocation.kill('SIGKILL');
  }
}
