/* Runs the steps of steps.sh in a container. kubectl exec can cut a stream short and still succeed, so each is checked. */
import { randomUUID } from 'node:crypto';
import { createReadStream, createWriteStream } from 'node:fs';
import { truncate } from 'node:fs/promises';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { pipeline } from 'node:stream/promises';
import { readSegment, type WalTail } from '../plan/wal.ts';
import { failedWith, StepError, type LocalFile } from '../run/ports.ts';
import { hashFile } from './files.ts';
import { ProcessError, type ProcessOptions } from './process.ts';

const ATTEMPTS = 3;
/** A slow reader needs longer to get what is still in the buffers when the step ends. */
const LINGER_SECONDS = 5;
const PROGRESS_MS = 10_000;
const END_OF_OUTPUT = '\nend\n';
const EXIT = { kubectl: 1, failed: 10, damaged: 11, noRoom: 12, killed: 137 };
const LOGIN_FAILURE = /etcdserver: (authentication failed|user name|permission denied)/;

const INSTALL =
  '"$0.bin" mkdir -p -m 700 "$0" "$0/bin" && "$0.bin" --install -s "$0/bin" && "$0.bin" tee "$0/steps" | "$0.bin" sha256sum';
const RUN = 'export PATH="$0/bin:$PATH"; cd "$0" && exec sh steps "$@"';

export interface ShellOptions {
  readonly pod: string;
  /** The work folder. busybox has the same path with `.bin`. */
  readonly work: string;
  readonly exec: <T>(command: readonly string[], options: ProcessOptions<T>) => Promise<T>;
  /** Throws if the pod or the container has ended. */
  readonly checkAlive: () => Promise<void>;
  /** USER:PASSWORD, or empty. */
  readonly login: string;
  readonly temporaryFolder: string;
  /** How long a step may move no data. */
  readonly timeoutMs: number;
  readonly say: (text: string) => void;
}

type Step = readonly (string | number)[];
type Chunks = AsyncIterable<Buffer>;

export class Shell {
  clientFlags: readonly string[] = [];
  /** The checksum of the snapshot that the work folder has as `db`. */
  loaded: string | null = null;
  readonly #options: ShellOptions;

  constructor(options: ShellOptions) {
    this.#options = options;
  }

  async install(): Promise<void> {
    await this.#send(INSTALL, ['install'], await hashFile(join(import.meta.dirname, 'steps.sh')));
  }

  async run(...step: Step): Promise<string> {
    const output = await this.#exec(RUN, step, text);
    if (!output.endsWith(END_OF_OUTPUT))
      throw new Error(`${this.#options.pod}: the output of the step ${step[0]} was cut short`);
    return output.slice(0, -END_OF_OUTPUT.length);
  }

  /** Ends the container, which then removes the work folder. */
  async close(): Promise<void> {
    await this.run('rm', '-f', 'used');
  }

  /** Replaces all data in the work folder. Needs room for the file, and for unpacking it. */
  upload(file: LocalFile, path: string): Promise<void> {
    this.loaded = null;
    return this.#send(RUN, ['receive', path, file.sha256, Math.ceil((2 * file.bytes) / 1024)], file);
  }

  /** Saves the output of a step, which ends with its SHA-256. */
  async download(step: Step, checksum: 'keep' | 'strip'): Promise<LocalFile> {
    const path = join(this.#options.temporaryFolder, randomUUID());
    for (let attempt = 0; attempt < ATTEMPTS; attempt++) {
      const save = (output: Chunks) => pipeline(output, createWriteStream(path, { mode: 0o600 }));
      const linger = attempt === 0 ? [] : ['linger', attempt * LINGER_SECONDS];
      if ((await orRetry(this.#exec(RUN, ['stream', ...linger, ...step], save), attempt)) === null) continue;
      const { content, ...file } = await hashFile(path);
      if (content === null) continue;
      if (checksum === 'keep') return file;
      await truncate(path, content.bytes);
      return content;
    }
    throw new Error(`${this.#options.pod}: the copy of its data did not arrive whole, three times`);
  }

  /** Returns null if the WAL is damaged or missing. */
  async readWal(folder: string): Promise<(WalTail & { readonly path: string }) | null> {
    try {
      return await this.#readLastSegment(folder);
    } catch (error) {
      if (failedWith(error, 'damaged')) return null;
      throw error;
    }
  }

  async #readLastSegment(folder: string) {
    const listing = await this.run('segments', folder);
    const [last, previous] = [...listing.matchAll(/^(\d+) (.+)$/gm)]
      .map(([, size, path = '']) => ({ size: Number(size), path }))
      .toReversed();
    const tail = last === undefined ? null : await this.#readSegment(last);
    if (tail === null || tail.lastEntry.index > 0 || previous === undefined) return tail;
    // etcd has just begun a new segment.
    const earlier = await this.#readSegment(previous);
    return earlier && { ...tail, lastEntry: earlier.lastEntry, lastWrite: earlier.lastWrite };
  }

  /** Most of a segment is unused, and is not transferred. */
  async #readSegment({ path, size }: { path: string; size: number }) {
    let [received, hasEnded] = [0, false];
    const tail = await this.#exec(RUN, ['stream', 'on_files', 'cat', path], (output) => {
      const chunks = output[Symbol.asyncIterator]();
      let rest: Buffer = Buffer.alloc(0);
      return readSegment(async (bytes) => {
        while (rest.length < bytes && !hasEnded) {
          const next = await chunks.next();
          if (next.done) hasEnded = true;
          else [rest, received] = [Buffer.concat([rest, next.value]), received + next.value.length];
        }
        const wanted = rest.subarray(0, bytes);
        rest = rest.subarray(bytes);
        return wanted;
      });
    });
    if (hasEnded && received < size) throw new Error(`${this.#options.pod}: its WAL did not arrive whole`);
    return tail && { ...tail, path };
  }

  async #send(script: string, step: Step, file: LocalFile): Promise<void> {
    for (let attempt = 0; attempt < ATTEMPTS; attempt++) {
      if ((await orRetry(this.#exec(script, step, text, file), attempt))?.startsWith(file.sha256)) return;
    }
    throw new Error(
      `${this.#options.pod}: the copy of ${file.path} did not arrive whole, three times. The fault is in the connection, not the file`,
    );
  }

  async #exec<T>(script: string, step: Step, read: (output: Chunks) => Promise<T>, file?: LocalFile): Promise<T> {
    const { work, login, exec } = this.#options;
    const progress = trackProgress(this.#options, file?.bytes);
    try {
      return await exec([`${work}.bin`, 'sh', '-c', script, work, ...step.map(String)], {
        input:
          file === undefined
            ? `${login}\n${this.clientFlags.join(' ')}\n`
            : progress.count(createReadStream(file.path)),
        read: (output) => read(progress.count(output)),
        signal: progress.stalled,
      });
    } catch (error) {
      throw error instanceof ProcessError ? await this.#explain(error) : error;
    } finally {
      progress.end();
    }
  }

  async #explain({ exitCode, message }: ProcessError): Promise<Error> {
    const { pod, checkAlive } = this.#options;
    // A container that ends takes its work folder along, which can look like any other failure.
    await checkAlive();
    if (exitCode === EXIT.kubectl) return new StepError('connection', `${pod}: ${message}`);
    if (exitCode === EXIT.damaged) return new StepError('damaged', message);
    if (exitCode === EXIT.noRoom) return new StepError('no-room', `${pod}: ${message}`);
    if (exitCode === EXIT.killed) return new Error(`${pod}: a step was killed, most likely for memory`);
    return exitCode === EXIT.failed && LOGIN_FAILURE.test(message)
      ? new StepError('login', message)
      : new Error(`${pod}: ${message}`);
  }
}

/** Returns null if the connection has broken, and there is another attempt. */
function orRetry<T>(transfer: Promise<T>, attempt: number): Promise<T | null> {
  return transfer.catch((error: unknown) => {
    if (failedWith(error, 'connection') && attempt < ATTEMPTS - 1) return null;
    throw error;
  });
}

/** Reports on a long step, and aborts one that has stalled. */
function trackProgress({ pod, say, timeoutMs }: ShellOptions, totalBytes?: number) {
  const stall = new AbortController();
  const deadline = setTimeout(
    () => stall.abort(new Error(`${pod} has not answered in time. If its data is large, raise --timeout`)),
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
    end(): void {
      clearTimeout(deadline);
      clearInterval(report);
    },
  };
}
