import { spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { readdirSync, readFileSync } from 'node:fs';
import { basename } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { keepNotableLines } from '../runner/notable-lines.ts';
import { forgetProcess, reapProcess } from './reaper.ts';
import { HANG_TIMEOUT_MS, until } from './until.ts';

/** How much of the end of a process's output is kept, in characters. */
const OUTPUT_LIMIT = 128 * 1024;
const OUTPUT_IN_ERRORS = 4 * 1024;

export interface ProcessOptions {
  /** Its name in errors. The default is the command's name. */
  readonly name?: string;
  /** The complete environment. The default is this process's environment. */
  readonly env?: NodeJS.ProcessEnv;
  readonly cwd?: string;
  /** Polled until it returns true. An exception counts as not ready. */
  readonly ready?: (started: ManagedProcess) => Promise<boolean> | boolean;
  readonly readyTimeoutMs?: number;
}

export interface ProcessExit {
  readonly code: number | null;
  readonly signal: NodeJS.Signals | null;
}

/**
 * A child process in a process group of its own, so that Ctrl-C reaches only its parent.
 * It does not outlive this process, whatever ends that.
 */
export class ManagedProcess {
  readonly name: string;
  readonly pid: number;
  /** Resolves when the process has ended and its output was read to the end; never rejects. */
  readonly exit: Promise<ProcessExit>;
  readonly #child: ChildProcess;
  #exited: ProcessExit | undefined;
  #output = '';
  #paused = false;

  private constructor(name: string, child: ChildProcess, pid: number) {
    this.name = name;
    this.pid = pid;
    this.#child = child;
    reapProcess(pid);
    for (const stream of [child.stdout, child.stderr]) {
      stream?.setEncoding('utf8').on('data', (text: string) => {
        this.#output = (this.#output + text).slice(-OUTPUT_LIMIT);
        keepNotableLines(name, text);
      });
    }
    this.exit = new Promise((resolve) => {
      // The pid is free after 'exit'. 'close' can come later, if a grandchild holds the pipes open.
      child.once('exit', (code, signal) => {
        forgetProcess(pid);
        this.#exited = { code, signal };
      });
      child.once('close', (code, signal) => resolve({ code, signal }));
    });
  }

  /** Resolves when the process is ready. If it exits or times out first, kills it and rejects with its output. */
  static async start(command: string, args: readonly string[], options: ProcessOptions = {}): Promise<ManagedProcess> {
    const name = options.name ?? basename(command);
    const child = spawn(command, args, {
      env: options.env ?? process.env,
      ...(options.cwd === undefined ? {} : { cwd: options.cwd }),
      stdio: ['ignore', 'pipe', 'pipe'],
      detached: true,
    });
    if (child.pid === undefined) {
      const [cause]: unknown[] = await once(child, 'error');
      throw new Error(`${name} did not start: ${String(cause)}`, { cause });
    }
    child.on('error', () => {});
    const started = new ManagedProcess(name, child, child.pid);
    const { ready } = options;
    if (ready !== undefined) await started.#waitUntilReady(ready, options.readyTimeoutMs ?? HANG_TIMEOUT_MS);
    return started;
  }

  /** The end of what it wrote to stdout and stderr. */
  get output(): string {
    return this.#output;
  }

  /** How it ended, or undefined while it runs (or is paused). */
  get exited(): ProcessExit | undefined {
    return this.#exited;
  }

  get running(): boolean {
    return this.#exited === undefined;
  }

  /** Whether it runs and is not paused. */
  get active(): boolean {
    return this.running && !this.#paused;
  }

  /** Sends a signal, if the process still runs. */
  sendSignal(signal: NodeJS.Signals): void {
    // Don't signal by pid: after the exit, another process may have that pid.
    if (this.running) this.#child.kill(signal);
  }

  /** SIGTERM, then SIGKILL after the grace. */
  async stop(graceMs = 10_000): Promise<ProcessExit> {
    this.sendSignal('SIGTERM');
    this.resume();
    const timer = new AbortController();
    const ended = await Promise.race([
      this.exit,
      delay(graceMs, undefined, { signal: timer.signal }).catch(() => undefined),
    ]);
    timer.abort();
    return ended ?? this.kill();
  }

  /** Ends it with the signal, SIGKILL by default, and waits for the end. */
  async kill(signal: NodeJS.Signals = 'SIGKILL'): Promise<ProcessExit> {
    this.sendSignal(signal);
    this.resume();
    return this.exit;
  }

  /** Sends SIGSTOP, and returns once the process has stopped. Its sockets stay open, but nothing answers. */
  pause(): void {
    this.#paused = true;
    this.sendSignal('SIGSTOP');
    waitUntilStopped(this.pid);
  }

  resume(): void {
    this.#paused = false;
    this.sendSignal('SIGCONT');
  }

  /** Stops reading that stream. Returns the function that resumes reading. */
  leaveUnread(name: 'stdout' | 'stderr' = 'stdout'): () => { readonly text: string } {
    const stream = this.#child[name];
    stream?.pause();
    return () => {
      const collected = { text: '' };
      stream?.on('data', (text: string) => (collected.text += text)).resume();
      return collected;
    };
  }

  /** The first match in the output, as soon as there is one. */
  async waitForOutput(pattern: RegExp, timeoutMs = HANG_TIMEOUT_MS): Promise<RegExpExecArray> {
    return this.waitOrExplain(`no ${String(pattern)} in the output`, timeoutMs, () => {
      const match = pattern.exec(this.#output);
      return match ?? undefined;
    });
  }

  async #waitUntilReady(ready: NonNullable<ProcessOptions['ready']>, timeoutMs: number): Promise<void> {
    try {
      await this.waitOrExplain('not ready', timeoutMs, async () => (await ready(this)) || undefined);
    } catch (error) {
      await this.kill();
      throw error;
    }
  }

  /** Like `until`, but gives up when the process ends, and has its output in the error. */
  async waitOrExplain<T>(
    what: string,
    timeoutMs: number,
    probe: () => Promise<T | undefined> | T | undefined,
  ): Promise<T> {
    const ended = new AbortController();
    const watchForEnd = (): void => ended.abort(new Error(`${what}: it ended ${this.#describeExit()}`));
    this.#child.once('close', watchForEnd);
    if (!this.running) watchForEnd();
    try {
      return await until(what, probe, { timeoutMs, signal: ended.signal });
    } catch (error) {
      const message = error instanceof Error ? error.message : String(error);
      throw new Error(`${this.name}: ${message}\n${this.#output.slice(-OUTPUT_IN_ERRORS)}`, {
        cause: error,
      });
    } finally {
      this.#child.off('close', watchForEnd);
    }
  }

  #describeExit(): string {
    const { code, signal } = this.#exited ?? {};
    return signal ? `by ${signal}` : `with code ${String(code)}`;
  }
}

const STOP_MS = 5_000;
/** Matches the /proc stat line of a stopped, zombie or dead thread. The state follows the name in parentheses. */
const STOPPED = /\) [TZX] [^)]*$/;

/**
 * A thread stops only when it is next scheduled, which takes a moment on a busy machine. This waits synchronously, so
 * that nothing else in this process runs before the pause has taken effect.
 */
function waitUntilStopped(pid: number): void {
  const cell = new Int32Array(new SharedArrayBuffer(4));
  const endsAt = performance.now() + STOP_MS;
  while (!hasStopped(pid)) {
    if (performance.now() > endsAt) throw new Error(`process ${pid} does not stop`);
    Atomics.wait(cell, 0, 0, 1);
  }
}

/** True if all its threads have stopped, or if there is no /proc to check. */
function hasStopped(pid: number): boolean {
  try {
    return readdirSync(`/proc/${pid}/task`).every((thread) =>
      STOPPED.test(readFileSync(`/proc/${pid}/task/${thread}/stat`, 'latin1')),
    );
  } catch {
    return true;
  }
}
