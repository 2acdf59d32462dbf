/* Checks the source and runs the test restore: before the stop if possible, and otherwise after it. */
import { ExpectedError } from '../../text/error.ts';
import type { ExpectedState, Taken } from '../plan/record.ts';
import { refuse } from '../plan/refusals.ts';
import { formatDoubts, formatProblem, getCommitted, hasData, listDoubts, type Contents } from '../plan/source.ts';
import { withSandbox } from './choose-sandbox.ts';
import { failedWith, type LocalFile, type Sandbox, type SourceFile } from './ports.ts';
import type { Copy, Session } from './session.ts';
import type { Survey } from './survey.ts';

/** Raises the new revision above any revision that a client may have seen, so that clients restart their watches. */
const REVISION_MARGIN = 1_000_000_000;

/**
 * Describes the snapshot, which is a member's copy or else the user's file. A file gets the highest possible commit
 * index, so that no write in a WAL counts as newer.
 */
export function toTaken(copy: Copy | null, file: LocalFile | null): Taken | undefined {
  if (copy !== null)
    return {
      sha256: copy.file.sha256,
      revision: getCommitted(copy.contents),
      commit: copy.commit,
      lastEntry: copy.lastEntry,
    };
  return file === null
    ? undefined
    : { sha256: file.sha256, revision: 0, commit: Number.MAX_SAFE_INTEGER, lastEntry: null };
}

export function getNewRevision(all: readonly Contents[]): number {
  return Math.max(...all.map(({ revision = 0 }) => revision)) + REVISION_MARGIN;
}

/** Refuses a source without data, and a risky source unless --force is given. Returns the source's contents. */
export async function checkSource(session: Session, source: string, survey: Survey): Promise<Contents> {
  const { snapshot, force } = session.request;
  const contents = survey.volumes.find(({ name }) => name === source) ?? (await examineSnapshot(session));
  checkHasData(contents);
  const doubts = listDoubts(contents, survey.volumes, survey.claimsWithoutPod);
  if (snapshot?.format === 'database') doubts.unshift({ kind: 'no-checksum', name: snapshot.path });
  if (doubts.length > 0) session.ports.say(formatDoubts(doubts));
  return doubts.length === 0 || force ? contents : refuse({ kind: 'doubts', doubts });
}

export function checkHasData(contents: Contents): void {
  const { name, problem } = contents;
  if (problem?.kind === 'tool-failed') throw new ExpectedError(`${name}: ${formatProblem(problem)}`);
  if (problem?.kind !== 'untried' && !hasData(contents)) refuse({ kind: 'no-data', source: name });
}

async function examineSnapshot(session: Session): Promise<Contents> {
  const { snapshot } = session.request;
  const contents =
    snapshot && (await withSandbox(session, [() => true], (sandbox) => examineFile(session, snapshot, sandbox)));
  return contents ?? { name: getSourceName(session), problem: { kind: 'untried' } };
}

async function examineFile(session: Session, snapshot: SourceFile, sandbox: Sandbox): Promise<Contents> {
  const name = snapshot.path;
  session.ports.say(`Reading ${name}`);
  session.lastReplay = null;
  const blame = (error: unknown) => blameSource(name, error);
  if (snapshot.format !== 'archive') {
    await sandbox.load(snapshot);
    return { ...(await sandbox.examine().catch(blame)), name };
  }
  const replayed = await sandbox.replay(snapshot).catch(blame);
  const contents = { ...(await sandbox.examine().catch(blame)), name };
  session.givenSnapshot ??= await sandbox.save();
  return replayed === null ? { ...contents, problem: { kind: 'bad-wal' } } : contents;
}

/** Returns null if no sandbox is available. */
export function testRestoreSource(session: Session, file: LocalFile, revision: number): Promise<ExpectedState | null> {
  session.lastReplay = null;
  // Prefer a pod that already has the file, and then any member's pod, because every volume needs the file anyway.
  return withSandbox(session, [({ sandbox }) => sandbox.holds(file), () => true], async (sandbox) => {
    session.ports.say('Testing the source with a restore on a copy');
    await sandbox.load(file);
    return sandbox.testRestore(revision).catch((error: unknown) => blameSource(getSourceName(session), error));
  });
}

function getSourceName({ request: { snapshot, task } }: Session): string {
  return snapshot?.path ?? (task.kind === 'restore' ? task.source : '');
}

function blameSource(source: string, error: unknown): never {
  if (failedWith(error, 'login')) refuse({ kind: 'needs-login', source, detail: error.message });
  if (failedWith(error, 'damaged')) refuse({ kind: 'bad-source', source, detail: error.message });
  throw error;
}
