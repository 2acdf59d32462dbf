import { spawn } from 'node:child_process';
import { Readable } from 'node:stream';
import { finished, pipeline } from 'node:stream/promises';
import { raceWithSignal } from '../../concurrency/abort.ts';
import { endProcess } from '../../kubernetes/api/end-process.ts';
import { readUntilExit } from '../../kubernetes/api/process-output.ts';
import { ExpectedError, getErrorCode } from '../../text/error.ts';
import { truncateLine } from '../../text/sanitize.ts';

export class ProcessError extends ExpectedError {
  override readonly name = 'ProcessError';
  readonly exitCode: number | null;
  readonly stderr: string;

  constructor(exitCode: number | null, stderr: string) {
    const lines = stderr.split('\n').filter((line) => !/^(command terminated|Warning:|[EIW]\d{4} )/.test(line));
    super(truncateLine(lines.join(' '), 600) || `exit code ${exitCode}`);
    this.exitCode = exitCode;
    this.stderr = stderr;
  }
}

export interface ProcessOptions<T> {
  /** With null, the program inherits our stdin. */
  readonly input: string | AsyncIterable<Buffer> | null;
  readonly onStderr?: (chunk: string) => void;
  readonly read: (output: Readable) => Promise<T>;
  readonly signal: AbortSignal;
  /**
   * Runs the program in a process group of its own, which has no terminal. If the program has to be ended, its credential
   * plugin is then ended too. A plugin that is left behind keeps the lock of its token cache, and blocks every later login.
   */
  readonly detached?: boolean;
}

/** Each function ends a program that still runs. */
const running = new Set<() => Promise<void>>();
// After a failure, the command exits without waiting for the steps that ran in parallel.
process.once('exit', () => {
  for (const end of running) void end();
});

/** Runs a program, and streams to and from it. */
export async function runProcess<T>(
  [program = '', ...args]: readonly string[],
  { input, read, signal, onStderr, detached = false }: ProcessOptions<T>,
): Promise<T> {
  signal.throwIfAborted();
  const child =
    input === null
      ? spawn(program, args, { detached, stdio: ['inherit', 'pipe', 'pipe'] })
      : spawn(program, args, { detached });
  const end = (): Promise<void> => endProcess(child, detached);
  running.add(end);
  const ended = new Promise<number | Error | null>((resolve) => child.once('exit', resolve).once('error', resolve));
  const stdout = readUntilExit(child, child.stdout);
  const stderr = readUntilExit(child, child.stderr);
  const stderrText = readStderr(stderr, onStderr);
  // Ignore write errors. If the process stops reading its input, its exit code gives the reason.
  if (child.stdin !== null) pipeline(Readable.from(input ?? ''), child.stdin).catch(() => undefined);
  const finish = async (): Promise<T> => {
    const result = await read(stdout);
    const code = await ended;
    if (code instanceof Error)
      throw new ExpectedError(
        `${program} can't be run (${getErrorCode(code)}). Run this on a machine that has it, not in etcd-guard's pod: docs/reference/command-line.md#install`,
      );
    if (code !== 0) throw new ProcessError(code, await stderrText);
    return result;
  };
  try {
    return await raceWithSignal(finish(), signal);
  } finally {
    stdout.destroy();
    stderr.destroy();
    await end();
    running.delete(end);
  }
}

async function readStderr(stream: Readable, onChunk: ((chunk: string) => void) | undefined): Promise<string> {
  let text = '';
  stream.setEncoding('utf8').on('data', (chunk: string) => {
    text += chunk;
    onChunk?.(chunk);
  });
  await finished(stream).catch(() => undefined);
  return text;
}
