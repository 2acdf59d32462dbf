/* Returns the members to their data from before a restore. It needs neither a quorum nor etcd's programs. */
import { hasAll, locateFiles, planUndo, type Folders, type Move } from '../plan/folders.ts';
import { checkUndo, findRestoreToUndo, lacksOriginal, listWipedPods, rebuildRecord } from '../plan/next-step.ts';
import type { RestoreRecord } from '../plan/record.ts';
import { openAllVolumes } from './list.ts';
import { failedWith, type LocalFile, type Volume } from './ports.ts';
import type { Session } from './session.ts';
import { checkStillStopped, checkStop, startMembers, stopMembers } from './stop-start.ts';
import { saveOriginal } from './swap.ts';

export async function undo(session: Session): Promise<void> {
  const { ports, lock, request } = session;
  await openAllVolumes(session);
  const volumes = await session.listFolders();
  const isStopped = session.volumes.some(({ member }) => member.image !== member.container.image);
  const unfinished = lock.record ?? (isStopped ? rebuildRecord(volumes) : null);
  const id = findRestoreToUndo(unfinished, volumes, request.force);
  const restore: RestoreRecord = unfinished ?? { phase: 'check', id, source: '', isSwapped: true };
  const record: RestoreRecord = {
    phase: 'undo',
    id,
    source: restore.source,
    wipedPods: listWipedPods(restore, volumes),
  };
  const lost: string[] = [];
  for (const folders of volumes) if ((await findOriginal(session, folders, record)) === 'lost') lost.push(folders.pod);
  if (restore.phase !== 'undo')
    checkUndo({ id, lost, members: volumes.length, isFinished: unfinished === null, force: request.force });
  await checkStop(session);
  ports.say(`All members will be stopped, and get back what they had before the restore ${id} (UTC).`);
  ports.say(`etcd loses the writes since that restore. They stay on each volume in a directory *.undone-${id}.`);
  if (lost.length > 0) ports.say(`The old data of ${lost.join(', ')} is gone. Replace such a member afterwards.`);
  await session.confirm();
  // Copying is the slowest part, so it is done while etcd is still running.
  if (unfinished === null) await session.withFolders((volume, folders) => prepareCopies(session, volume, folders, id));
  await lock.save(record);
  await stopMembers(session);
  await goBack(session, record);
  ports.say('Undone: the members start on their old data.');
}

/** Moves the originals back, and starts the stopped members. */
export async function goBack(session: Session, record: RestoreRecord): Promise<void> {
  const { id } = record;
  await session.removeLeftovers();
  await session.withFolders(async (volume, folders) => {
    const original = await findOriginal(session, folders, record);
    if (original === 'lost') return;
    if (typeof original === 'object') await putBack(volume, folders, original, id);
    await keepOriginal(session, volume, await volume.list(), id);
  });
  await checkStillStopped(session);
  session.ports.say('Moving the data');
  await session.withFolders(async (volume, folders) => {
    await volume.move(planUndo(folders, id, session.request.run));
    // An empty original stands for a directory that did not exist, and a start script may test whether it does.
    await volume.removeIfEmpty(folders.parts);
  });
  await startMembers(session);
  await session.lock.save(null);
}

async function findOriginal(
  session: Session,
  folders: Folders,
  { id, wipedPods = [] }: RestoreRecord,
): Promise<LocalFile | 'on-volume' | 'lost'> {
  if (!wipedPods.includes(folders.pod) || !lacksOriginal(folders, id)) return 'on-volume';
  // An undo has already run on this volume, and did not keep a copy of the original.
  if (hasAll(folders, `.undone-${id}`)) return session.lock.record === null ? 'lost' : 'on-volume';
  return (await session.ports.findKept(session.getFileName(folders.pod, id, 'tar'))) ?? 'lost';
}

async function putBack(volume: Volume, folders: Folders, archive: LocalFile, id: string): Promise<void> {
  await volume.extract(
    archive,
    locateFiles(folders, () => '.restored'),
  );
  await volume.move(renameToBefore(folders, '.restored', id));
}

function renameToBefore({ parts, paths }: Folders, suffix: string, id: string): readonly Move[] {
  return parts.map((part): Move => [`${part}${suffix}`, `${part}.before-${id}`]).filter(([, to]) => !paths.has(to));
}

async function prepareCopies(session: Session, volume: Volume, folders: Folders, id: string): Promise<void> {
  if (lacksOriginal(folders, id)) return;
  // A repeated undo starts from the copy that the first undo kept.
  await volume.move(renameToBefore(folders, `.original-${id}`, id));
  await keepOriginal(session, volume, await volume.list(), id);
}

/**
 * Keeps a copy of the original, because a start script may delete the data on which the member starts. The copy stays
 * on the volume. If it is not safe there or can't be made, the original is downloaded to the user's machine.
 */
async function keepOriginal(session: Session, volume: Volume, folders: Folders, id: string): Promise<void> {
  const { ports } = session;
  const suffix = `.original-${id}`;
  let isSafe = !folders.isMountPoint;
  try {
    for (const part of folders.parts.filter((path) => !folders.paths.has(`${path}${suffix}`))) {
      const original = [`${part}.before-${id}`, part].find((path) => folders.paths.has(path));
      if (original === undefined) continue;
      await volume.copy(original, `${part}.restored`);
      await volume.move([[`${part}.restored`, `${part}${suffix}`]]);
    }
    if (!hasAll(folders, suffix)) ports.say(`${volume.pod} keeps a copy of its old data in a directory *${suffix}`);
  } catch (error) {
    if (!failedWith(error, 'no-room') && !failedWith(error, 'damaged')) throw error;
    isSafe = false;
  }
  if (isSafe || (await ports.findKept(session.getFileName(volume.pod, id, 'tar'))) !== null) return;
  await saveOriginal(session, volume, folders, id);
}
