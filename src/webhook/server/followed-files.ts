import { repeatedly, type Repeating } from '../../sharing/repeat.ts';
import { readText } from '../../text/decode.ts';
import { messageOf } from '../../text/error.ts';
import { ServerError } from './error.ts';

/** Callbacks for changed files. Each invalid version is reported once. */
interface ReloadEvents<T> {
  readonly onReloaded: (value: T) => void;
  readonly onReloadFailed: (error: ServerError) => void;
}

/** A value parsed from a set of files, which can be reloaded when they change. */
export interface FollowedFiles<T> {
  readonly value: T;
  /**
   * Polls the files every second. Watching the directory would miss the symlink swap by which Kubernetes
   * updates a Secret, and reading 4 KiB a second is cheap.
   */
  follow(events: ReloadEvents<T>, pollMs?: number): Repeating;
}

const POLL_MS = 1_000;

/**
 * Reads the files and parses their contents, in the order given. Throws a ServerError if a file is unreadable;
 * the parser must throw one if the contents are invalid.
 */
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
      // null rather than '', which is the content of an empty file.
      let suspect: string | null = null;
      let reported: string | null = null;
      async function look(): Promise<void> {
        let seen = 'unreadable';
        try {
          const contents = await read();
          seen = contents.join('\0');
          if (seen !== used) onReloaded(meaning(contents));
          // Set only after the reload succeeded, or the next poll would take invalid contents for unchanged.
          used = seen;
          suspect = null;
          reported = null;
        } catch (error) {
          // A half-replaced pair of files is briefly invalid, so report only what fails two polls in a row.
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
