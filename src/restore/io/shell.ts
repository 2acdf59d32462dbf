/*
 * Runs the steps of steps.sh in a container. kubectl exec can truncate a stream and still succeed, so every stream is
 * checked for completeness.
 */
import { randomUUID } from 'node:crypto';
import { createReadStream, createWriteStream } from 'node:fs';
import { readFile, rm, truncate } from 'node:fs/promises';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { pipeline } from 'node:stream/promises';
import { ProcessError, type ProcessOptions } from '../../repair/io/process.ts';
import { ExpectedError, getErrorCode } from '../../text/error.ts';
import { failedWith, StepError, type LocalFile } from '../run/ports.ts';
import { findLoginError } from './fields.ts';
import { hashFile } from './files.ts';

const ATTEMPTS = 3;
const PROGRESS_MS = 10_000;
const END_OF_OUTPUT = Buffer.from('\nend\n');
const EXIT = { kubectl: 1, failed: 10, damaged: 11, noSpace: 12, changed: 13, killed: 137 };

const INSTALL =
  '"$0.bin" mkdir -p -m 700 "$0" "$0/bin" && "$0.bin" --install -s "$0/bin" && "$0.bin" tee "$0/steps" | "$0.bin" sha256sum';
const RUN = 'export PATH="$0/bin:$PATH"; cd "$0" && exec sh steps "$@"';

export interface ShellOptions {
  readonly pod: string;
  /** The work directory. The busybox binary is at the same path plus `.bin`. */
  readonly work: string;
  readonly exec: <T>(command: readonly string[], options: ProcessOptions<T>) => Promise<T>;
  /** Throws if the pod or the container has ended. `wasKilled` is true if the step was ended by SIGKILL. */
  readonly checkAlive: (wasKilled: boolean) => Promise<void>;
  /** USER:PASSWORD, or empty. */
  readonly login: string;
  readonly temporaryFolder: string;
  /** How long a step may run without transferring any data. */
  readonly timeoutMs: number;
  readonly say: (text: string) => void;
}

type Step = readonly (string | number)[];
type Chunks = AsyncIterable<Buffer>;

export class Shell {
  clientFlags: readonly string[] = [];
  /** The checksum of the snapshot that is stored as `db` in the work directory. */
  loaded: string | null = null;
  readonly #options: ShellOptions;

  constructor(options: ShellOptions) {
    this.#options = options;
  }

  get hasLogin(): boolean {
    return this.#options.login !== '';
  }

  async install(): Promise<void> {
    await this.#send(INSTALL, ['install'], await hashFile(join(import.meta.dirname, 'steps.sh')));
  }

  run(...step: Step): Promise<string> {
    return this.#exec(step, text);
  }

  /** Tells the container to exit. It removes its work directory when it does. */
  async close(): Promise<void> {
    await this.run('rm', '-f', 'used');
  }

  /**
   * Uploads a file, and discards all other data in the work directory. If the file is already there as `db`, it is
   * moved instead of transferred again.
   */
  async upload(file: LocalFile, path: string): Promise<void> {
    const isHere = this.loaded === file.sha256;
    this.loaded = null;
    if (isHere) {
      await this.run('adopt_as', 'db', path);
      await this.run('discard');
    } else {
      await this.run('make_room', Math.ceil(file.bytes / 1024), path);
      await this.#send(RUN, ['receive', path, file.sha256], file);
    }
  }

  /** Saves the output of a step to a temporary file. The output must end with its own SHA-256. */
  async download(step: Step, checksum: 'keep' | 'strip'): Promise<LocalFile> {
    const { pod, temporaryFolder } = this.#options;
    const path = join(temporaryFolder, randomUUID());
    const save = (output: Chunks) => pipeline(output, createWriteStream(path, { mode: 0o600 })).catch(explainLocally);
    return this.#transfer(`the copy of the data of ${pod}`, async () => {
      await this.#exec(step, save);
      const { content, ...file } = await hashFile(path);
      if (content === null) return null;
      if (checksum === 'keep') return file;
      await truncate(path, content.bytes);
      return content;
    });
  }

  /** Returns the binary output of a step. */
  async read(...step: Step): Promise<Buffer> {
    const { path } = await this.download(['seal', ...step], 'strip');
    const bytes = await readFile(path);
    await rm(path);
    return bytes;
  }

  async #send(script: string, step: Step, file: LocalFile): Promise<void> {
    await this.#transfer(`the upload of ${file.path} to ${this.#options.pod}`, async () => {
      const progress = trackProgress(this.#options, file.bytes);
      const input = progress.count(createReadStream(file.path));
      const output = await this.#spawn(script, step, { input, read: text, signal: progress.stalled }).finally(
        progress.end,
      );
      return output.startsWith(file.sha256) ? output : null;
    });
  }

  /** Retries an attempt if its connection breaks, or if it returns null, which means a checksum mismatch. */
  async #transfer<T>(what: string, attempt: () => Promise<T | null>): Promise<T> {
    for (let attempts = 1; ; attempts++) {
      const result = await attempt().catch((error: unknown) => {
        if (failedWith(error, 'connection') && attempts < ATTEMPTS) return null;
        throw error;
      });
      if (result !== null) return result;
      if (attempts === ATTEMPTS) {
        throw new StepError(
          'connection',
          `${what} did not arrive whole, three times. The fault is in the connection, not the data. Run the command closer to the cluster`,
        );
      }
      this.#options.say(`  ${what} did not arrive whole, and starts again`);
    }
  }

  /** Runs a step. It exits only after we confirm its end marker, so no output is lost on a slow connection. */
  async #exec<T>(step: Step, read: (output: Chunks) => Promise<T>): Promise<T> {
    const { pod, login } = this.#options;
    const progress = trackProgress(this.#options);
    const end = Promise.withResolvers<void>();
    let isWhole = false;
    async function* write(lines: string): Chunks {
      yield Buffer.from(lines);
      await end.promise;
      yield Buffer.from('\n');
    }
    async function* stripEnd(chunks: Chunks): Chunks {
      let last: Buffer = Buffer.alloc(0);
      for await (const chunk of chunks) {
        const bytes = Buffer.concat([last, chunk]);
        last = bytes.subarray(-END_OF_OUTPUT.length);
        isWhole = last.equals(END_OF_OUTPUT);
        if (isWhole) end.resolve();
        yield bytes.subarray(0, bytes.length - last.length);
      }
    }
    try {
      const result = await this.#spawn(RUN, step, {
        input: write(`${login}\n${this.clientFlags.join(' ')}\n`),
        read: (output) => read(stripEnd(progress.count(output))),
        signal: progress.stalled,
      });
      if (!isWhole) throw new StepError('connection', `${pod}: the output of the step ${step[0]} was cut short`);
      return result;
    } finally {
      end.resolve();
      progress.end();
    }
  }

  async #spawn<T>(script: string, step: Step, options: ProcessOptions<T>): Promise<T> {
    const { work, exec } = this.#options;
    try {
      return await exec([`${work}.bin`, 'sh', '-c', script, work, ...step.map(String)], options);
    } catch (error) {
      throw error instanceof ProcessError ? await this.#explain(error) : error;
    }
  }

  async #explain({ exitCode, message }: ProcessError): Promise<Error> {
    const { pod, checkAlive } = this.#options;
    // Check this first: an exiting container removes its work directory, which can cause any of the errors below.
    await checkAlive(exitCode === EXIT.killed);
    if (exitCode === EXIT.kubectl) return new StepError('connection', `${pod}: ${message}`);
    if (exitCode === EXIT.damaged) return new StepError('damaged', message);
    if (exitCode === EXIT.noSpace) return new StepError('no-room', `${pod}: ${message}`);
    if (exitCode === EXIT.changed) return new StepError('changed', `${pod}: ${message}`);
    if (exitCode === EXIT.killed)
      return new StepError('no-memory', `${pod}: a step was killed, most likely for memory`);
    return exitCode === EXIT.failed && findLoginError(message) !== null
      ? new StepError('login', message)
      : new ExpectedError(`${pod}: ${message}`);
  }
}

function explainLocally(error: unknown): never {
  if (getErrorCode(error) !== 'ENOSPC') throw error;
  throw new ExpectedError('the temporary directory of this machine is full. Set TMPDIR to one with more space');
}

/** Prints the progress of a long step, and aborts a step that has stalled. */
function trackProgress({ pod, say, timeoutMs }: ShellOptions, totalBytes?: number) {
  const stall = new AbortController();
  const deadline = setTimeout(
    () => stall.abort(new ExpectedError(`${pod} has not answered in time. If its data is large, raise --timeout`)),
    timeoutMs,
  );
  let [bytes, ms] = [0, 0];
  const report = setInterval(() => {
    const amount = [bytes, totalBytes ?? []].flat().map((count) => Math.round(count / 2 ** 20));
    say(`  ${pod}: ${(ms += PROGRESS_MS) / 1000} s${amount[0] === 0 ? '' : `, ${amount.join(' of ')} MiB`}`);
  }, PROGRESS_MS);
  return {
    stalled: stall.signal,
    async *count(chunks: Chunks): Chunks {
      for await (const chunk of chunks) {
        bytes += chunk.length;
        deadline.refresh();
        yield chunk;
      }
    },
    end: (): void => {
      clearTimeout(deadline);
      clearInterval(report);
    },
  };
}
