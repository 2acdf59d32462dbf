import { stat } from 'node:fs/promises';
import type { ConnectionSettings } from '../../etcd/port.ts';
import { repeatedly, type Repeating } from '../../sharing/repeat.ts';
import { readText } from '../../text/decode.ts';
import { errorCode } from '../../text/error.ts';
import { readConnection } from './connection.ts';
import { parseGuards, type Checked, type GuardDocument, type Problem } from './document.ts';
import { guardKey } from '../../cluster/guards/guard-name.ts';

/** A guard from a file, with the certificates and credentials that it references loaded. */
export interface LoadedGuard {
  readonly document: GuardDocument;
  readonly settings: ConnectionSettings;
}

/**
 * File fingerprints by path. Each is taken before the file is read, so the next poll detects a
 * change made during a load.
 */
export type Fingerprints = Map<string, string>;

/** Loads and validates the files. A guard name must be unique across all of them. */
export async function loadGuardFiles(
  files: readonly string[],
  read: Fingerprints = new Map(),
): Promise<Checked<LoadedGuard>> {
  const problems: Problem[] = [];
  const guards: LoadedGuard[] = [];
  const seen = new Map<string, string>();
  await addFingerprints(files, read);
  for (const file of files) {
    const parsed = await parseFile(file);
    if (parsed.problems !== undefined) {
      problems.push(...parsed.problems);
      continue;
    }
    for (const { guard: document, number } of parsed.guards) {
      const at = { file, document: number };
      const key = guardKey(document.metadata);
      const twin = seen.get(key);
      if (twin !== undefined) {
        const message = `${key} is defined already, in ${twin}`;
        problems.push({ ...at, path: 'metadata.name', message });
      }
      seen.set(key, `${file} document ${at.document}`);
      await addFingerprints(filesOf(document), read);
      const connection = await readConnection(document.spec.members, at);
      if ('problems' in connection) problems.push(...connection.problems);
      else guards.push({ document, settings: connection.settings });
    }
  }
  return problems.length > 0 ? { problems } : { guards };
}

async function parseFile(file: string): Promise<ReturnType<typeof parseGuards>> {
  try {
    return parseGuards(file, await readText(file));
  } catch (error) {
    const message = `can't be read (${errorCode(error)})`;
    return { problems: [{ file, document: null, path: '', message }] };
  }
}

interface GuardFileEvents {
  readonly onLoaded: (guards: readonly LoadedGuard[]) => void;
  /** Called once for each distinct set of problems. The current guards stay in force. */
  readonly onBroken: (problems: readonly Problem[]) => void;
}

const POLL_MS = 1_000;

/**
 * Polls the guard files and the files that they reference every second, and reloads on a change.
 * Polling also detects the symlink swap that Kubernetes does when a ConfigMap or Secret changes.
 */
export function followGuardFiles(
  files: readonly string[],
  initial: Fingerprints,
  events: GuardFileEvents,
): Repeating {
  let read = initial;
  let complaint = '';
  let stopped = false;

  async function look(): Promise<void> {
    if (complaint === '' && !(await hasChanged(read))) return;
    read = new Map();
    const { guards, problems } = await loadGuardFiles(files, read);
    if (stopped) return;
    const before = complaint;
    complaint = problems === undefined ? '' : JSON.stringify(problems);
    if (problems === undefined) events.onLoaded(guards);
    else if (complaint !== before) events.onBroken(problems);
  }

  const looking = repeatedly(look, POLL_MS);
  return {
    stop() {
      stopped = true;
      looking.stop();
    },
  };
}

function filesOf(document: GuardDocument): readonly string[] {
  const { tls, auth } = document.spec.members;
  return [tls?.caFile, tls?.certFile, tls?.keyFile, auth?.usernameFile, auth?.passwordFile].filter(
    (file) => file !== undefined,
  );
}

async function addFingerprints(files: readonly string[], read: Fingerprints): Promise<void> {
  for (const file of files) read.set(file, read.get(file) ?? (await fingerprint(file)));
}

async function hasChanged(read: Fingerprints): Promise<boolean> {
  const changes = [...read].map(async ([file, before]) => (await fingerprint(file)) !== before);
  return (await Promise.all(changes)).includes(true);
}

/**
 * Returns a string that changes when the file is modified, replaced or removed, but not when it is
 * read.
 */
function fingerprint(file: string): Promise<string> {
  return stat(file).then(
    ({ ino, size, mtimeMs }) => `${ino}:${size}:${mtimeMs}`,
    () => 'missing',
  );
}
