/* Determines the final snapshot, after the members are stopped and before any data is moved. */
import { ExpectedError } from '../../text/error.ts';
import { locateOriginal } from '../plan/folders.ts';
import { getSourcePod } from '../plan/next-step.ts';
import type { RestoreRecord } from '../plan/record.ts';
import { refuse } from '../plan/refusals.ts';
import { continuesSource, getCommitted, hasData, isCorrupt, rankLateWrites, type Contents } from '../plan/source.ts';
import { failedWith, type LocalFile } from './ports.ts';
import { copyFiles, readFiles } from './replay.ts';
import { keepCopy } from './save.ts';
import type { Copy, Session } from './session.ts';
import { checkSource, getNewRevision, testRestoreSource, toTaken } from './source.ts';
import { formatVolumes } from './survey.ts';
import { fetchSource } from './swap.ts';

/** Returns the record with the final snapshot and its expected state. `known` is what this run read before the stop. */
export async function readAgain(
  session: Session,
  begun: RestoreRecord,
  known: readonly Contents[],
): Promise<RestoreRecord> {
  const { record, revision } = await runPostponedChecks(session, begun, known);
  const pod = getSourcePod(record.source);
  const taken = record.taken ?? toTaken(null, await findUnrecordedSource(session, begun));
  const settled = pod === null ? { ...record, taken } : await takeLateWrites(session, { ...record, taken });
  if (settled.taken === record.taken && record.proof !== undefined) return settled;
  const expected = await testRestoreSource(session, await fetchSource(session, settled), revision);
  return { ...settled, proof: expected ?? failWithoutSandbox() };
}

/** A record may lack its snapshot although the file was saved on the user's machine. */
export async function findUnrecordedSource(
  session: Session,
  { source, id, needsComparison }: RestoreRecord,
): Promise<LocalFile | null> {
  return (
    session.givenSnapshot ??
    (needsComparison ? null : await session.ports.findKept(session.getFileName(source, id, 'db')))
  );
}

function failWithoutSandbox(): never {
  throw new ExpectedError('no pod can run a test restore: the temporary pod did not start, and all members run again');
}

/**
 * Runs the reads and checks that had to wait for the stop. Returns the updated record, and the revision for the
 * restored cluster.
 */
async function runPostponedChecks(session: Session, record: RestoreRecord, known: readonly Contents[]) {
  if (record.proof !== undefined && !record.needsComparison) return { record, revision: record.proof.revision };
  const read = known.filter(({ problem }) => problem?.kind !== 'untried');
  const volumes = await readRemaining(session, record, read);
  const hasNews = read.length < volumes.length || getSourcePod(record.source) === null;
  const source = record.needsComparison && hasNews ? await compareSource(session, record, volumes) : null;
  const corruptPods = volumes.filter((volume) => isCorrupt(volume, volumes)).map(({ name }) => name);
  // If the source could not be read before the stop, its revision is known only now.
  const seen = record.seen && source && { ...record.seen, revision: getCommitted(source) };
  return {
    record: { ...record, corruptPods, needsComparison: false, seen: seen ?? record.seen },
    revision: getNewRevision(source === null ? volumes : [...volumes, source]),
  };
}

async function compareSource(session: Session, record: RestoreRecord, volumes: readonly Contents[]): Promise<Contents> {
  const source = await checkSource(session, record.source, { volumes, claimsWithoutPod: [] });
  return source.problem?.kind === 'untried' ? failWithoutSandbox() : source;
}

/** Returns the contents of all volumes. */
async function readRemaining(session: Session, { id }: RestoreRecord, known: readonly Contents[]) {
  const all = [...known];
  const unread = session.volumes.filter(({ pod }) => !known.some(({ name }) => name === pod));
  for (const volume of session.sortSourceLast(unread, ({ pod }) => pod)) {
    const contents = await readFiles(session, volume, locateOriginal(await volume.list(), id));
    all.push(contents.problem?.kind === 'untried' ? failWithoutSandbox() : contents);
  }
  const volumes = session.volumes.flatMap(({ pod }) => all.filter(({ name }) => name === pod));
  if (unread.length > 0) session.ports.say(formatVolumes(volumes));
  return volumes;
}

/** Takes a new snapshot if writes have arrived since the source was read. */
async function takeLateWrites(session: Session, record: RestoreRecord): Promise<RestoreRecord> {
  const { ports, volumes } = session;
  const logs = await session.withFolders(async (volume, folders) => {
    const tail = await volume.readWal(locateOriginal(folders, record.id).wal);
    return tail === null || record.wipedPods?.includes(volume.pod) ? [] : [{ ...tail, pod: volume.pod }];
  });
  const oldClusterId = record.oldClusterId ?? logs.flat().find(({ pod }) => pod === record.source)?.clusterId;
  let usable = logs.flat().filter(({ clusterId }) => clusterId === oldClusterId).length;
  // An acknowledged write is on a majority of the members, so any half of the WALs includes it.
  const members = Math.min(volumes.length, record.oldMembers ?? Infinity);
  const noteLoss = () => ({ ...record, mayLackWrites: record.followsLeader && usable < members / 2 });
  for (const { pod, lastEntry } of rankLateWrites(record, logs.flat())) {
    ports.say(`${pod} has the latest writes (term ${lastEntry.term}, index ${lastEntry.index}), so its data is taken.`);
    const copy = await copyOriginal(session, pod, record.id);
    if (copy !== null && continuesSource(copy.contents, record)) return take(session, noteLoss(), copy);
    ports.say(`The data of ${pod} is left out: it is damaged, or behind the source.`);
    usable--;
  }
  if (record.taken !== undefined) return noteLoss();
  const copy = await copyOriginal(session, record.source, record.id);
  if (copy === null || !hasData(copy.contents)) refuse({ kind: 'no-data', source: record.source });
  return take(session, noteLoss(), copy);
}

async function take(session: Session, record: RestoreRecord, copy: Copy): Promise<RestoreRecord> {
  const { name, clusterId } = copy.contents;
  await keepCopy(session, copy, session.getFileName(name, record.id, 'db'));
  const followsLeader = record.followsLeader === true || name !== record.source;
  return { ...record, followsLeader, oldClusterId: clusterId, taken: toTaken(copy, null) };
}

/** Returns null if the files are damaged. */
export async function copyOriginal(session: Session, pod: string, id: string): Promise<Copy | null> {
  const volume = session.getVolume(pod);
  try {
    return (await copyFiles(session, volume, locateOriginal(await volume.list(), id))) ?? failWithoutSandbox();
  } catch (error) {
    if (failedWith(error, 'damaged')) return null;
    throw error;
  }
}
