/* Copies one member's data to the user's machine, for --save and for a restore. */
import { ExpectedError, getErrorMessage } from '../../text/error.ts';
import { locateOriginal, type MemberFiles } from '../plan/folders.ts';
import { formatCause } from '../plan/recovery-steps.ts';
import { refuse } from '../plan/refusals.ts';
import { formatProblem, hasData } from '../plan/source.ts';
import { askMember, checkLogin, type MemberReply } from './ask.ts';
import { failedWith, type Answer, type LocalFile, type Volume } from './ports.ts';
import { archiveFiles, copyFiles } from './replay.ts';
import type { Copy, Session } from './session.ts';

export async function save(session: Session, pod: string, path: string): Promise<void> {
  await session.openVolumes([pod]);
  const { ports, unreachable } = session;
  const [blocked] = unreachable;
  if (blocked !== undefined) refuse({ kind: 'source-unreachable', pod, cause: formatCause(blocked.cause) });
  const volume = session.getVolume(pod);
  const reply = await askMember(session, volume);
  checkLogin(session, pod, reply);
  try {
    const copy = await copyMember(session, volume, reply);
    if (copy === null) return await saveFiles(session, volume, path);
    if (!hasData(copy.contents)) refuse({ kind: 'no-data', source: pod });
    if (copy.contents.problem !== undefined) ports.say(`${pod}: ${formatProblem(copy.contents.problem)}`);
    await keepCopy(session, copy, path);
    if (copy.lastEntry === null && (await hasUnappliedWrites(volume, reply))) {
      ports.say(
        `The snapshot lacks the last writes in the WAL, which ${pod} has not seen committed. --from ${pod} restores those too.`,
      );
    }
  } catch (error) {
    throw failedWith(error, 'changed') ? explainChange(error, reply) : error;
  }
}

/**
 * Takes a snapshot of the member or, failing that, builds one from its files. Returns null if that needs a sandbox and
 * none is available.
 */
export async function copyMember(session: Session, volume: Volume, reply: MemberReply): Promise<Copy | null> {
  const { answer, loginProblem } = reply;
  const snapshot = answer !== null && loginProblem === null ? await takeSnapshot(session, volume, answer) : null;
  return snapshot ?? copyFiles(session, volume, await locateOldFiles(session, volume));
}

async function takeSnapshot(session: Session, volume: Volume, answer: Answer): Promise<Copy | null> {
  const { ports, request } = session;
  session.lastReplay = null;
  ports.say(`Taking a snapshot of ${volume.pod}`);
  // Without a leader etcd is already down, and each transfer extends the outage. A copy in the pod saves one upload.
  const copy = request.task.kind === 'restore' && !answer.hasLeader ? 'keep-copy' : 'no-copy';
  try {
    const contents = { ...answer, name: volume.pod };
    return { file: await volume.saveSnapshot(copy), contents, commit: answer.appliedIndex, lastEntry: null };
  } catch (error) {
    if (failedWith(error, 'gone')) throw error;
    ports.throwIfInterrupted();
    ports.say(`The snapshot has failed: ${getErrorMessage(error)}`);
    return null;
  }
}

/** A member that lost its quorum under load has unapplied writes in its WAL, which a snapshot would not include. */
export async function hasUnappliedWrites(volume: Volume, { answer }: MemberReply): Promise<boolean> {
  if (answer?.hasLeader !== false) return false;
  return ((await volume.readWal(volume.settings.layout.wal))?.lastWrite.index ?? 0) > answer.appliedIndex;
}

/** For a member whose files keep changing, explains why no snapshot could be taken instead. */
export function explainChange(error: Error, { loginProblem }: MemberReply): Error {
  const advice = {
    missing: 'etcd requires authentication for a snapshot: add --password-file',
    rejected: 'etcd has rejected the password',
    'certificate-only': "root has no password, so take a snapshot with etcdctl and root's certificate",
    none: 'It gives no snapshot, and either takes writes or keeps restarting. Try again, or choose another member',
  }[loginProblem?.kind ?? 'none'];
  return new ExpectedError(`${error.message}, three times. ${advice}`, { cause: error });
}

/** Finds the member's own files, which an unfinished restore may have moved aside. */
async function locateOldFiles({ lock: { record } }: Session, volume: Volume): Promise<MemberFiles> {
  return record === null ? volume.settings.layout : locateOriginal(await volume.list(), record.id);
}

export async function keepCopy(session: Session, { file, contents }: Copy, path: string): Promise<void> {
  const kept = await keepFile(session, file, path);
  session.snapshots.set(kept.sha256, kept);
  session.ports.say(`Saved the data of ${contents.name} as ${kept.path}`);
}

export async function keepFile({ ports, snapshots }: Session, file: LocalFile, path: string): Promise<LocalFile> {
  const kept = await ports.keep(file, path);
  if (kept.renamedTo === undefined) return kept;
  ports.say(`The earlier copy is now ${kept.renamedTo}. You can delete it once the restore has finished.`);
  for (const [sha256, earlier] of snapshots) {
    if (earlier.path === kept.path) snapshots.set(sha256, { ...earlier, path: kept.renamedTo });
  }
  return kept;
}

/** Saves the files as an archive. Turning them into a snapshot needs a sandbox, so a later restore does that. */
async function saveFiles(session: Session, volume: Volume, path: string): Promise<void> {
  const { ports } = session;
  const kept = await ports.keep(await archiveFiles(ports, volume, await locateOldFiles(session, volume)), path);
  ports.say(`Saved the files of ${volume.pod} as ${kept.path}, unverified: there is no pod for a test restore.`);
  ports.say('This is a tar file. --snapshot restores it, but etcdutl does not.');
  ports.say(
    'For a snapshot, allow the temporary pod to start, or add --password-file if etcd requires authentication.',
  );
}
