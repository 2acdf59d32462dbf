import type { ChildProcess } from 'node:child_process';
import { PassThrough, type Readable } from 'node:stream';

/** How long a pipe may stay open after its process has exited. */
const GRACE_MS = 500;

/**
 * Returns a child's stdout or stderr as a stream that ends soon after the child, even if a browser has inherited the
 * pipe. Later output is discarded, because a full or closed pipe could stop the browser.
 */
export function readUntilExit(child: ChildProcess, pipe: Readable): Readable {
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
    // On a busy machine the timer can fire before the pipe has been polled. setImmediate runs after the poll.
    setTimeout(() => setImmediate(end), GRACE_MS).unref();
  });
  return output;
}
