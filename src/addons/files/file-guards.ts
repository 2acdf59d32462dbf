import { stat } from 'node:fs/promises';
import type { ConnectionSettings } from '../../etcd/types.ts';
import { startPolling, type Poller } from '../../concurrency/poll.ts';
import { readText } from '../../text/decode.ts';
import { getErrorCode } from '../../text/error.ts';
import { readConnection } from './connection.ts';
import { parseGuards, type ValidationResult, type GuardDocument, type Problem } from './document.ts';
import { toObjectKey } from '../../kubernetes/guards/names.ts';

/** An EtcdGuard document from a file, with the certificates and credentials that it references. */
export interface LoadedDocument {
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
  fingerprints: Fingerprints = new Map(),
): Promise<ValidationResult<LoadedDocument>> {
  const problems: Problem[] = [];
  const guards: LoadedDocument[] = [];
  const locationsByKey = new Map<string, string>();
  await addFingerprints(files, fingerprints);
  for (const file of files) {
    const parsed = await readGuardFile(file);
    if (parsed.problems !== undefined) {
      problems.push(...parsed.problems);
      continue;
    }
    for (const { guard: document, number } of parsed.guards) {
      const location = { file, document: number };
      const key = toObjectKey(document.metadata);
      const duplicateLocation = locationsByKey.get(key);
      if (duplicateLocation !== undefined) {
        const message = `${key} is defined already, in ${duplicateLocation}`;
        problems.push({ ...location, path: 'metadata.name', message });
      }
      locationsByKey.set(key, `${file} document ${location.document}`);
      await addFingerprints(listReferencedFiles(document), fingerprints);
      const connection = await readConnection(document.spec.members, location);
      if ('problems' in connection) problems.push(...connection.problems);
      else guards.push({ document, settings: connection.settings });
    }
  }
  return problems.length > 0 ? { problems } : { guards };
}

async function readGuardFile(file: string): Promise<ReturnType<typeof parseGuards>> {
  try {
    return parseGuards(file, await readText(file));
  } catch (error) {
    const message = `can't be read (${getErrorCode(error)})`;
    return { problems: [{ file, document: null, path: '', message }] };
  }
}

interface GuardFileEvents {
  readonly onLoaded: (guards: readonly LoadedDocument[]) => void;
  /** Called once for each distinct set of problems. The guards that were loaded before stay active. */
  readonly onInvalid: (problems: readonly Problem[]) => void;
}

const POLL_MS = 1_000;

/**
 * Polls the guard files and the files that they reference every second, and reloads on a change.
 * Polling also detects the symlink swap that Kubernetes does when a ConfigMap or Secret changes.
 */
export function watchGuardFiles(files: readonly string[], initial: Fingerprints, events: GuardFileEvents): Poller {
  let fingerprints = initial;
  /** The problems of the last load, as JSON. Null if that load succeeded. */
  let lastProblems: string | null = null;
  let stopped = false;

  async function poll(): Promise<void> {
    if (lastProblems === null && !(await hasChanged(fingerprints))) return;
    fingerprints = new Map();
    const { guards, problems } = await loadGuardFiles(files, fingerprints);
    if (stopped) return;
    const previous = lastProblems;
    lastProblems = problems === undefined ? null : JSON.stringify(problems);
    if (problems === undefined) events.onLoaded(guards);
    else if (lastProblems !== previous) events.onInvalid(problems);
  }

  const poller = startPolling(poll, POLL_MS);
  return {
    stop() {
      stopped = true;
      poller.stop();
    },
  };
}

function listReferencedFiles(document: GuardDocument): readonly string[] {
  const { tls, auth } = document.spec.members;
  return [tls?.caFile, tls?.certFile, tls?.keyFile, auth?.usernameFile, auth?.passwordFile].filter(
    (file) => file !== undefined,
  );
}

async function addFingerprints(files: readonly string[], fingerprints: Fingerprints): Promise<void> {
  for (const file of files) fingerprints.set(file, fingerprints.get(file) ?? (await readFingerprint(file)));
}

async function hasChanged(fingerprints: Fingerprints): Promise<boolean> {
  const changes = [...fingerprints].map(async ([file, previous]) => (await readFingerprint(file)) !== previous);
  return (await Promise.all(changes)).includes(true);
}

/**
 * Returns a string that changes when the file is modified, replaced or removed, but not when it is
 * read.
 */
function readFingerprint(file: string): Promise<string> {
  return stat(file).then(
    ({ ino, size, mtimeMs }) => `${ino}:${size}:${mtimeMs}`,
    () => 'missing',
  );
}
