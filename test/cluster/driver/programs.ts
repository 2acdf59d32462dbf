import { AsyncLocalStorage } from 'node:async_hooks';
import { spawn, type ChildProcessWithoutNullStreams } from 'node:child_process';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';
import { defer, getScope, log } from './scope.ts';

export const ROOT = fileURLToPath(new URL('../../..', import.meta.url));

export interface RunOptions {
  /** By default, the root of the checkout. */
  readonly cwd?: string;
  /** Added to the variables of this process. */
  readonly env?: Readonly<Record<string, string>>;
  /** Standard input, which is closed after this text. */
  readonly input?: string | Promise<string>;
  /** Ends the program, as the end of the scenario does. */
  readonly signal?: AbortSignal;
  /** Only kills a program that hangs. By default 15 minutes; 0 is no limit. */
  readonly timeoutMs?: number;
  /** The time between SIGTERM and SIGKILL. */
  readonly graceMs?: number;
  /** Gets each line that the program prints. By default, the lines go into the log. */
  readonly onLine?: (line: string) => void;
}

export interface Outcome {
  /** Null if a signal has ended the program, or it could not be started. */
  readonly exitCode: number | null;
  /** Standard output and standard error. */
  readonly output: string;
  readonly stdout: string;
}

/** A program in a process group of its own, which Ctrl-C doesn't reach. It ends with its scope at the latest. */
export class Invocation {
  /** Never rejects. */
  readonly outcome: Promise<Outcome>;
  readonly #child: ChildProcessWithoutNullStreams;
  readonly #lines: string[] = [];
  readonly #log = AsyncLocalStorage.bind((line: string) => log(`[${this.pid}] ${line}`));
  #hasEnded = false;

  constructor(program: string, words: readonly string[], options: RunOptions = {}) {
    const { cwd = ROOT, env, input, onLine = this.#log } = options;
    getScope().signal.throwIfAborted();
    this.#child = spawn(program, words, { cwd, env: { ...process.env, ...env }, detached: true });
    this.#log(`$ ${program} ${words.join(' ')}`);
    this.outcome = this.#collect(onLine);
    this.#limit(options);

    // A program need not read its input.
    const { stdin } = this.#child;
    stdin.on('error', () => {});
    Promise.resolve(input ?? '').then(
      (text) => stdin.end(text),
      () => stdin.end(),
    );
  }

  /** Also the id of its process group. */
  get pid(): number | undefined {
    return this.#child.pid;
  }

  /** What it has printed so far, on standard output and standard error. */
  get output(): string {
    return this.#lines.join('\n');
  }

  get hasEnded(): boolean {
    return this.#hasEnded;
  }

  /** Signals the whole process group, as a terminal does. */
  kill(signal: NodeJS.Signals): void {
    try {
      if (this.pid !== undefined && !this.#hasEnded) process.kill(-this.pid, signal);
    } catch {
      // The last process of the group has just ended.
    }
  }

  /** A process that has left the group may keep the output open. */
  #abandon(): void {
    this.kill('SIGKILL');
    this.#child.stdout.destroy();
    this.#child.stderr.destroy();
  }

  #collect(onLine: (line: string) => void): Promise<Outcome> {
    const child = this.#child;
    const stdout: string[] = [];
    const record = (line: string): void => {
      this.#lines.push(line);
      onLine(line);
    };
    createInterface(child.stdout)
      .on('line', record)
      .on('line', (line) => stdout.push(line));
    createInterface(child.stderr).on('line', record);
    child.on('error', (error) => this.#lines.push(error.message));
    return new Promise((resolve) => {
      child.on('close', (code, signal) => {
        this.#hasEnded = true;
        if (code !== 0) this.#log(`ended with ${signal ?? code}`);
        resolve({ exitCode: this.pid === undefined ? null : code, output: this.output, stdout: stdout.join('\n') });
      });
    });
  }

  #limit({ signal, timeoutMs = 900_000, graceMs = 5_000 }: RunOptions): void {
    const terminate = (): void => {
      this.kill('SIGTERM');
      setTimeout(() => this.#abandon(), graceMs).unref();
    };
    const signals = [getScope().signal, ...(signal ? [signal] : [])];
    const timer = timeoutMs > 0 ? setTimeout(() => this.#abandon(), timeoutMs) : undefined;
    for (const one of signals) one.addEventListener('abort', terminate);
    if (signal?.aborted) terminate();
    this.#child.on('close', () => {
      clearTimeout(timer);
      for (const one of signals) one.removeEventListener('abort', terminate);
    });
    // Otherwise it could still change the cluster while the scenario is cleaned up.
    defer(() => this.outcome);
  }
}

/** Runs a program to its end, whether it succeeds or not. */
export async function attempt(program: string, words: readonly string[], options?: RunOptions): Promise<Outcome> {
  return new Invocation(program, words, options).outcome;
}

/**
 * Like `attempt`, but throws if the program fails. Returns standard output only, since kubectl may log to standard
 * error even when it succeeds.
 */
export async function run(program: string, words: readonly string[], options?: RunOptions): Promise<string> {
  const { exitCode, output, stdout } = await attempt(program, words, options);
  if (exitCode !== 0) throw new Error(`${program} ${words.join(' ')} failed:\n${output}`);
  return stdout;
}

export const kubectl = (...words: readonly string[]): Promise<string> => run('kubectl', words);

/** Keeps a program's output out of the log, because it is long or secret. */
export const QUIET: RunOptions = { onLine: () => {} };
