import type { ChildProcess } from 'node:child_process';
import { PassThrough, type Readable } from 'node:stream';
import { setImmediate, setTimeout } from 'node:timers/promises';

/** How long a pipe may stay open after its process has exited. */
const GRACE_MS = 500;
/** The same, while the reader expects more output. */
const LATE_OUTPUT_MS = 10_000;

/**
 * Returns a child's stdout or stderr as a stream that ends soon after the child, even if a browser has inherited the
 * pipe. Later output is discarded, because a full or closed pipe could stop the browser. While `expectsMore` returns
 * true, the stream stays open longer, because a filter such as `> >(tee cache)` can outlive the child.
 */
export function readUntilExit(child: ChildProcess, pipe: Readable, expectsMore = () => false): Readable {
  const output = new PassThrough();
  let hasExited = false;
  const forward = (chunk: Buffer): void => {
    // After the exit, a slow reader must not keep the rest in the pipe.
    if (!output.write(chunk) && !hasExited) pipe.pause();
  };
  const end = (): void => {
    pipe.off('data', forward).resume();
    output.end();
  };
  pipe.on('data', forward).once('close', end);
  pipe.on('error', (error) => output.destroy(error));
  output.on('drain', () => pipe.resume()).once('close', end);
  child.once('exit', () => {
    hasExited = true;
    pipe.resume();
    void waitForRest(expectsMore).then(end);
  });
  return output;
}

async function waitForRest(expectsMore: () => boolean): Promise<void> {
  for (let waitedMs = 0; waitedMs < LATE_OUTPUT_MS; waitedMs += GRACE_MS) {
    await setTimeout(GRACE_MS, undefined, { ref: false });
    // On a busy machine the timer can fire before the pipe has been polled. setImmediate runs after the poll.
    await setImmediate();
    if (!expectsMore()) return;
  }
}
