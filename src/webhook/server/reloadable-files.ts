import { startPolling, type Poller } from '../../concurrency/poll.ts';
import { readText } from '../../text/decode.ts';
import { getErrorMessage } from '../../text/error.ts';
import { ServerError } from './error.ts';

/** Callbacks for changed files. `onReloadFailed` is called only once for the same invalid contents. */
interface ReloadEvents<T> {
  readonly onReloaded: (value: T) => void;
  readonly onReloadFailed: (error: ServerError) => void;
}

/** A value parsed from a set of files, which can be reloaded when they change. */
export interface ReloadableFiles<T> {
  readonly value: T;
  /**
   * Polls the files every second. Watching the directory would miss the symlink swap by which Kubernetes
   * updates a Secret, and reading 4 KiB a second is cheap.
   */
  watch(events: ReloadEvents<T>, pollMs?: number): Poller;
}

const POLL_INTERVAL_MS = 1_000;

/**
 * Reads the files and parses their contents, in the order given. Throws a ServerError if a file is unreadable;
 * `parse` must throw a ServerError if the contents are invalid.
 */
export async function loadFiles<T>(
  files: readonly string[],
  parse: (contents: readonly string[]) => T,
): Promise<ReloadableFiles<T>> {
  const read = (): Promise<readonly string[]> => Promise.all(files.map(readContent));
  const initialContents = await read();
  return {
    value: parse(initialContents),
    watch({ onReloaded, onReloadFailed }, pollMs = POLL_INTERVAL_MS) {
      // A version is the joined contents of all files.
      let appliedVersion = initialContents.join('\0');
      // "No version" is null rather than '', because '' is the version of an empty file.
      let failedVersion: string | null = null;
      let reportedVersion: string | null = null;
      async function poll(): Promise<void> {
        // If reading fails, 'unreadable' serves as the version, so that read errors are also reported only once.
        let version = 'unreadable';
        try {
          const contents = await read();
          version = contents.join('\0');
          if (version !== appliedVersion) onReloaded(parse(contents));
          // Set only after the reload succeeded, or the next poll would treat invalid contents as unchanged.
          appliedVersion = version;
          failedVersion = null;
          reportedVersion = null;
        } catch (error) {
          // Files that belong together, such as a certificate and its key, are briefly invalid while they are replaced
          // one by one. So report a version only if it fails two polls in a row.
          if (version === failedVersion && version !== reportedVersion) {
            reportedVersion = version;
            onReloadFailed(toServerError(error));
          }
          failedVersion = version;
        }
      }
      return startPolling(poll, pollMs);
    },
  };
}

async function readContent(file: string): Promise<string> {
  try {
    return await readText(file);
  } catch (error) {
    throw new ServerError('file-unreadable', `${file} can't be read: ${getErrorMessage(error)}`, error);
  }
}

function toServerError(error: unknown): ServerError {
  return error instanceof ServerError ? error : new ServerError('certificate-invalid', getErrorMessage(error), error);
}
