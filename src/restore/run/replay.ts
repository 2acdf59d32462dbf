/*
 * Reads the files of a member that can't provide a snapshot. Its database lacks the latest writes, so its WAL is
 * replayed in a sandbox.
 */
import { getErrorMessage } from '../../text/error.ts';
import type { MemberFiles } from '../plan/folders.ts';
import { refuse } from '../plan/refusals.ts';
import { hasData, type Contents } from '../plan/source.ts';
import { withSandbox } from './choose-sandbox.ts';
import { failedWith, type LocalFile, type Ports, type Replayed, type Sandbox, type Volume } from './ports.ts';
import type { Copy, Replay, Session } from './session.ts';

/** A restart, for example after a failed liveness probe, changes the database only once, so a retry can succeed. */
const COPY_ATTEMPTS = 3;

/** If the files keep changing, reading them is postponed until after the stop, unless `mustBeRead` is set. */
export async function readFiles(
  session: Session,
  volume: Volume,
  files: MemberFiles,
  mustBeRead = false,
): Promise<Contents> {
  const name = volume.pod;
  try {
    if ((await volume.measure(files)) === 0) return { name, revision: 0 };
    return (await replayFiles(session, volume, files))?.contents ?? { name, problem: { kind: 'untried' } };
  } catch (error) {
    if (failedWith(error, 'gone')) throw error;
    session.ports.throwIfInterrupted();
    if (failedWith(error, 'changed') && !mustBeRead) return { name, problem: { kind: 'untried' } };
    return {
      name,
      problem: { kind: failedWith(error, 'damaged') ? 'damaged' : 'tool-failed', detail: getErrorMessage(error) },
    };
  }
}

/** Returns null if no sandbox is available. */
export async function copyFiles(session: Session, volume: Volume, files: MemberFiles): Promise<Copy | null> {
  const { lastReplay } = session;
  const isAtHand = lastReplay?.contents.name === volume.pod && lastReplay.files.snap === files.snap;
  if (!isAtHand && (await volume.measure(files)) === 0) refuse({ kind: 'no-data', source: volume.pod });
  const replay = isAtHand ? lastReplay : await replayFiles(session, volume, files);
  session.lastReplay = null;
  if (replay === null) return null;
  const { contents, commit, lastEntry, sandbox } = replay;
  return { contents, commit, lastEntry, file: await sandbox.save() };
}

async function replayFiles(session: Session, volume: Volume, files: MemberFiles): Promise<Replay | null> {
  const { ports } = session;
  session.lastReplay = null;
  session.lastReplay = await withSandbox(session, [(other) => other === volume], async (sandbox) => {
    const isInPlace = sandbox === volume.sandbox;
    ports.say(`Reading a copy of the files of ${volume.pod}${isInPlace ? ' in its pod' : ''}`);
    session.hasReplayed = true;
    const replayed = isInPlace
      ? await retryIfChanged(ports, () => sandbox.replayInPlace(files))
      : await replayElsewhere(ports, await archiveFiles(ports, volume, files), sandbox);
    const contents = { ...(await sandbox.examine()), name: volume.pod };
    const found = replayed ? describe(contents, replayed) : await describeWithoutWal(contents, volume, files);
    return { ...found, files, sandbox };
  });
  return session.lastReplay;
}

async function replayElsewhere(ports: Ports, archive: LocalFile, sandbox: Sandbox): Promise<Replayed | null> {
  try {
    return await sandbox.replay(archive);
  } finally {
    await ports.discard(archive);
  }
}

function describe(contents: Contents, { tail, committed, peers }: Replayed): Omit<Copy, 'file'> {
  const { clusterId, memberId, commit, lastEntry } = tail;
  return { contents: { ...contents, clusterId, memberId, committed, peers }, commit, lastEntry };
}

/** A new member that failed to join leaves an empty database and no WAL. That counts as empty, not as damaged. */
async function describeWithoutWal(
  contents: Contents,
  volume: Volume,
  { wal }: MemberFiles,
): Promise<Omit<Copy, 'file'>> {
  const isEmpty = !hasData(contents) && !(await volume.hasWal(wal));
  return { contents: isEmpty ? contents : { ...contents, problem: { kind: 'bad-wal' } }, commit: 0, lastEntry: null };
}

export function archiveFiles(ports: Ports, volume: Volume, files: MemberFiles): Promise<LocalFile> {
  return retryIfChanged(ports, () =>
    volume.saveArchive(files).catch((error: unknown) => {
      if (!failedWith(error, 'damaged')) throw error;
      // The database may still be readable if only the WAL is damaged.
      ports.say(`${volume.pod}: ${error.message}. Trying without its WAL, so its latest writes may be missing.`);
      return volume.saveArchive({ ...files, wal: '/dev/null' });
    }),
  );
}

async function retryIfChanged<T>(ports: Ports, copy: () => Promise<T>): Promise<T> {
  for (let attempt = 1; ; attempt++) {
    try {
      return await copy();
    } catch (error) {
      if (!failedWith(error, 'changed') || attempt === COPY_ATTEMPTS) throw error;
      ports.say(`${error.message}. Copying it again.`);
    }
  }
}
