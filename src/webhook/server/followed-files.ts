import { repeatedly, type Repeating } from '../../sharing/repeat.ts';
import { readText } from '../../text/decode.ts';
import { messageOf } from '../../text/error.ts';
import { ServerError } from './error.ts';

/** Told of new versions of files; a broken one is reported once. */
interface ReloadEvents<T> {
  readonly onReloaded: (value: T) => void;
  readonly onReloadFailed: (error: ServerError) => void;
}

/** What files mean together now, and whatever they come to mean. */
export interface FollowedFiles<T> {
  readonly value: T;
  /**
   * Reads the files every second: watching the directory misses the symbolic links that Kubernetes swaps when a
   * Secret changes, and 4 KiB a second cost nothing.
   */
  follow(events: ReloadEvents<T>, pollMs?: number): Repeating;
}

const POLL_MS = 1_000;

/** `meaning` is given all contents in order, and throws a ServerError if they can't be used, as this does then. */
export async function openFiles<T>(
  files: readonly string[],
  meaning: (contents: readonly string[]) => T,
): Promise<FollowedFiles<T>> {
  const read = (): Promise<readonly string[]> => Promise.all(files.map(contentOf));
  const first = await read();
  return {
    value: meaning(first),
    follow({ onReloaded, onReloadFailed }, pollMs = POLL_MS) {
      let used = first.join('\0');
      // null: nothing; an empty file is something.
      let suspect: string | null = null;
      let reported: string | null = null;
      async function look(): Promise<void> {
        let seen = 'unreadable';
        try {
          const contents = await read();
          seen = contents.join('\0');
          if (seen !== used) onReloaded(meaning(contents));
          // Only what has been taken over is in use: else the next look would call it fine.
          used = seen;
          suspect = null;
          reported = null;
        } catch (error) {
          // A pair half replaced is broken for a moment: only what is still broken at the next look counts.
          if (seen === suspect && seen !== reported) {
            reported = seen;
            onReloadFailed(asServerError(error));
          }
          suspect = seen;
        }
      }
      return repeatedly(look, pollMs);
    },
  };
}

async function contentOf(file: string): Promise<string> {
  try {
    return await readText(file);
  } catch (error) {
    throw new ServerError('file-unreadable', `${file} can't be read: ${messageOf(error)}`, error);
  }
}

function asServerError(error: unknown): ServerError {
  return error instanceof ServerError
    ? error
    : new ServerError('certificate-invalid', messageOf(error), error);
}
