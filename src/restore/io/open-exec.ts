import { randomUUID } from 'node:crypto';
import { PassThrough, Readable } from 'node:stream';
import { onAbort, raceWithSignal } from '../../concurrency/abort.ts';
import { quoteForShell } from '../../text/shell.ts';
import { ProcessError, type ProcessOptions } from './process.ts';

export type Exec = <T>(command: readonly string[], options: ProcessOptions<T>) => Promise<T>;

/** A connection that was unused for longer may have died unnoticed. */
const IDLE_MS = 15_000;

/** A shell that stays open, and runs one command after the other. A new kubectl exec takes longer than most steps. */
export class OpenExec {
  state: 'idle' | 'busy' | 'closed' = 'idle';
  readonly #input = new PassThrough();
  readonly #closed = new AbortController();
  readonly #idleTimer = setTimeout(() => this.state === 'idle' && this.close(), IDLE_MS).unref();
  #onOutput = (_text: string): void => undefined;

  constructor(exec: Exec, busybox: string) {
    const read = async (output: Readable): Promise<void> => {
      for await (const text of output.setEncoding('utf8')) this.#onOutput(text);
    };
    exec([busybox, 'sh'], { input: this.#input, read, signal: this.#closed.signal }).then(
      () => this.close(),
      (error: unknown) => this.close(error),
    );
  }

  /** Only for commands that read and print text. */
  readonly exec: Exec = async (command, { input, read, signal }) => {
    if (typeof input !== 'string') throw new TypeError('an open exec takes only text');
    const mark = randomUUID();
    this.state = 'busy';
    const answer = new Promise<string[]>((resolve) => {
      let output = '';
      this.#onOutput = (text) => {
        output += text;
        if (output.endsWith(`${mark}.`)) resolve(output.split(`${mark},`));
      };
    });
    // The braces make a line that is cut short a syntax error.
    const line = `{ errors=$(printf %s ${quoteForShell(input)} | ${command.map(quoteForShell).join(' ')} 2>&1 >&3); } 3>&1`;
    this.#input.write(`${line}; printf '${mark},%s' $? "$errors" ${mark}.\n`);
    const unsubscribe = onAbort([signal], (reason) => this.close(reason));
    const [stdout = '', code, stderr = ''] = await raceWithSignal(answer, this.#closed.signal).finally(unsubscribe);
    this.#idleTimer.refresh();
    if (!this.#closed.signal.aborted) this.state = 'idle';
    if (code !== '0') throw new ProcessError(Number(code), stderr);
    return read(Readable.from(Buffer.from(stdout)));
  };

  close(reason: unknown = new ProcessError(1, 'the output of a step was cut short')): void {
    this.state = 'closed';
    this.#input.end();
    this.#closed.abort(reason);
  }
}
