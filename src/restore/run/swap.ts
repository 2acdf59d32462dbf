/* Uploads the source to the volumes, and swaps it with the original data. */
import { ExpectedError } from '../../text/error.ts';
import {
  getSourceMark,
  getSourcePaths,
  isPlaced,
  listLeftovers,
  locateFiles,
  locateOriginal,
  planSwap,
  type Folders,
} from '../plan/folders.ts';
import type { RestoreRecord } from '../plan/record.ts';
import { failedWith, type LocalFile, type Volume } from './ports.ts';
import { keepFile } from './save.ts';
import type { Session } from './session.ts';
import { checkStillStopped } from './stop-start.ts';

/**
 * Returns the snapshot that the record names. If this run doesn't have it, it is downloaded from a volume, so that a
 * restore can be resumed from another machine.
 */
export async function fetchSource(session: Session, record: RestoreRecord): Promise<LocalFile> {
  const sha256 = record.taken?.sha256 ?? '';
  const known = session.snapshots.get(sha256) ?? session.givenSnapshot;
  if (known?.sha256 === sha256) return known;
  for (const volume of session.volumes) {
    const folders = await volume.list();
    const path = Object.values(getSourcePaths(folders, record)).find((candidate) => folders.paths.has(candidate));
    const file = await (path === undefined
      ? session.ports.findKept(session.getFileName(volume.pod, record.id, 'db'))
      : volume.download(path));
    if (file?.sha256 === sha256) return file;
  }
  throw new ExpectedError('the source is gone from all volumes. Run this command in the directory where it was saved');
}

/**
 * Uploads the source to each volume that is not swapped yet, and removes other leftovers of earlier attempts from it.
 * Returns those volumes.
 */
export async function uploadSource(
  session: Session,
  record: RestoreRecord,
  all: readonly Folders[],
): Promise<readonly Folders[]> {
  const open = all.filter((folders) => !isPlaced(folders, record));
  const lacking = open.filter((folders) => !folders.paths.has(getSourcePaths(folders, record).uploaded));
  const file = lacking.length === 0 ? null : await fetchSource(session, record);
  if (file !== null) session.ports.say('Copying the source to each volume');
  await session.lock.check();
  await Promise.all(
    open.map(async (folders) => {
      const volume = session.getVolume(folders.pod);
      const { uploaded } = getSourcePaths(folders, record);
      if (file === null || !lacking.includes(folders)) {
        return volume.remove(listLeftovers(folders).filter((path) => path !== uploaded));
      }
      const mark = await markVolume(volume, folders, record.id);
      await volume.upload(file, uploaded);
      await volume.remove([mark]);
    }),
  );
  return open;
}

/**
 * Deletes an earlier source to free its space. A marker is created first, because the volume would otherwise look
 * wiped. Returns the marker's path.
 */
export async function markVolume(volume: Volume, folders: Folders, id: string): Promise<string> {
  const mark = getSourceMark(folders, id);
  if (!folders.paths.has(mark)) await volume.move([[null, mark]]);
  await volume.remove(listLeftovers(folders).filter((path) => path !== mark));
  return mark;
}

/** Unpacks the source on all volumes before it moves the first original. */
export async function swap(session: Session, record: RestoreRecord, all: readonly Folders[]): Promise<RestoreRecord> {
  const { ports, lock, request, volumes } = session;
  const open = await uploadSource(session, record, all);
  ports.say('Unpacking the source on each volume');
  const members = volumes.flatMap(({ pod, settings }) => settings.peerUrls.split(',').map((url) => `${pod}=${url}`));
  const cluster = { token: `restore-${record.id}`, members: members.join(','), bump: record.proof?.bump ?? 0 };
  const [newClusterId = record.newClusterId] = await Promise.all(
    open.map(async (folders, index) => {
      const [volume, files] = [session.getVolume(folders.pod), locateFiles(folders, () => '.restored')];
      await volume.unpack(getSourcePaths(folders, record).uploaded, files, cluster);
      return index === 0 ? (await volume.readWal(files.wal))?.clusterId : undefined;
    }),
  );
  if (newClusterId === undefined) throw new ExpectedError("the unpacked WAL can't be read");
  const unpacked = { ...record, newClusterId };
  await lock.save(unpacked);
  await checkStillStopped(session);
  ports.say('Moving the data');
  await Promise.all(open.map((folders) => session.getVolume(folders.pod).move(planSwap(folders, record, request.run))));
  return unpacked;
}

/** Renames the `placed` marker back on the swapped volumes, so that the source is unpacked there again. */
export async function unmark(session: Session, record: RestoreRecord): Promise<void> {
  await session.withFolders(async (volume, folders) => {
    const { placed, uploaded } = getSourcePaths(folders, record);
    if (isPlaced(folders, record)) await volume.move([[placed, uploaded]]);
  });
}

/** Downloads the original data from a volume on which a start script could delete it. */
export async function saveOriginal(session: Session, volume: Volume, folders: Folders, id: string): Promise<void> {
  const { ports, request } = session;
  const files = locateOriginal(folders, id);
  try {
    if ((await volume.measure(files)) === 0) return;
    const { path } = await keepFile(
      session,
      await volume.saveArchive(files),
      session.getFileName(volume.pod, id, 'tar'),
    );
    ports.say(`Saved the old files of ${volume.pod} as ${path}`);
  } catch (error) {
    if (!failedWith(error, 'damaged')) throw error;
    const problem = `the old files of ${volume.pod} can't be copied (${error.message})`;
    if (!request.force) throw new ExpectedError(`${problem}. To go on without a copy, add --force`, { cause: error });
    ports.say(`Only its volume has them: ${problem}`);
  }
}
