/* Settles the source once the members are stopped, and before anything is moved. */
import { locateOriginal } from '../plan/folders.ts';
import { getSourcePod } from '../plan/next-step.ts';
import type { RestoreRecord } from '../plan/record.ts';
import { refuse } from '../plan/refusals.ts';
import { isCorrupt, rankLateWrites, type Contents } from '../plan/source.ts';
import { failedWith, type Trials } from './ports.ts';
import { checkSource, getNewRevision, proveSource, toTaken } from './prepare.ts';
import { copyFiles, formatVolumes, keepCopy, readFiles, type Copy } from './read.ts';
import type { Session } from './session.ts';
import { fetchSource } from './swap.ts';

/** Returns the record with the final snapshot and its proof. `known` is what this run has read before the stop. */
export async function readAgain(
  session: Session,
  begun: RestoreRecord,
  known: readonly Contents[],
): Promise<RestoreRecord> {
  const { record, revision } = await catchUpOnTrials(session, begun, known);
  const copy = getSourcePod(record.source) === null ? null : await copyLateWrites(session, record);
  if (copy === null && record.proof !== undefined) return record;
  if (copy !== null) await keepCopy(session, copy, session.getFileName(copy.contents.name, record.id, 'db'));
  const settled = recordCopy(record, copy, session);
  const proof = await proveSource(session, await requireTrials(session), await fetchSource(session, settled), revision);
  return { ...settled, proof };
}

function recordCopy(record: RestoreRecord, copy: Copy | null, { request }: Session): RestoreRecord {
  if (copy === null) return { ...record, taken: record.taken ?? toTaken(null, request.snapshot) };
  const followsLeader = record.followsLeader === true || copy.contents.name !== record.source;
  return { ...record, followsLeader, oldClusterId: copy.contents.clusterId, taken: toTaken(copy, copy.file) };
}

async function requireTrials(session: Session): Promise<Trials> {
  const trials = await session.findTrials();
  if (trials === null) throw new Error('there is no scratch pod, and all members run again');
  return trials;
}

/** Reads what could not be read beside running members. Returns the revision that etcd is to get. */
async function catchUpOnTrials(session: Session, record: RestoreRecord, known: readonly Contents[]) {
  if (record.proof !== undefined && !record.needsComparison) return { record, revision: record.proof.revision };
  const volumes: Contents[] = [];
  for (const volume of session.volumes) {
    const contents = known.find(({ name, problem }) => name === volume.pod && problem?.kind !== 'untried');
    volumes.push(contents ?? (await readFiles(session, volume, locateOriginal(await volume.list(), record.id))));
  }
  session.ports.say(formatVolumes(volumes));
  const survey = { volumes, claimsWithoutPod: [] };
  const source = record.needsComparison
    ? [await checkSource(session, record.source, survey, await requireTrials(session))]
    : [];
  const corruptPods = volumes.filter((volume) => isCorrupt(volume, volumes)).map(({ name }) => name);
  return {
    record: { ...record, corruptPods, needsComparison: false },
    revision: getNewRevision([...volumes, ...source]),
  };
}

/** Returns the data with the writes that came after the source was read, or null if none came. */
async function copyLateWrites(session: Session, record: RestoreRecord): Promise<Copy | null> {
  const { ports } = session;
  const logs = await session.withFolders(async (volume, folders) => {
    const tail = await volume.readWal(locateOriginal(folders, record.id).wal);
    return tail === null ? [] : [{ ...tail, pod: volume.pod }];
  });
  const ranked = rankLateWrites(record, logs.flat());
  for (const { pod, lastEntry } of ranked) {
    ports.say(`${pod} has the latest writes (term ${lastEntry.term}, index ${lastEntry.index}), so its data is taken.`);
    const copy = await copyOriginal(session, pod, record.id);
    if (copy !== null && copy.contents.problem === undefined) return copy;
    ports.say(`The files of ${pod} are damaged.`);
  }
  if (record.taken === undefined) {
    return (
      (await copyOriginal(session, record.source, record.id)) ?? refuse({ kind: 'no-data', source: record.source })
    );
  }
  // A source whose WAL was in doubt from the start has been accepted as it is.
  if (ranked.length > 0 && record.taken.commit > 0)
    throw new Error("etcd has taken later writes, but they can't be read");
  return null;
}

/** Returns null if the files are damaged. */
export async function copyOriginal(session: Session, pod: string, id: string): Promise<Copy | null> {
  const volume = session.getVolume(pod);
  try {
    return await copyFiles(session, volume, locateOriginal(await volume.list(), id), await requireTrials(session));
  } catch (error) {
    if (failedWith(error, 'damaged')) return null;
    throw error;
  }
}
