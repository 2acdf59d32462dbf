/* Settles the source once the members are stopped, and before anything is moved. */
import { locateOriginal } from '../plan/folders.ts';
import { getSourcePod } from '../plan/next-step.ts';
import type { RestoreRecord } from '../plan/record.ts';
import { refuse } from '../plan/refusals.ts';
import { continuesSource, hasData, isCorrupt, rankLateWrites, type Contents } from '../plan/source.ts';
import { failedWith, type LocalFile, type Trials } from './ports.ts';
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
  const pod = getSourcePod(record.source);
  const taken = record.taken ?? toTaken(null, await findUnrecordedSource(session, begun));
  const settled = pod === null ? { ...record, taken } : await takeLateWrites(session, { ...record, taken });
  if (settled.taken === record.taken && record.proof !== undefined) return settled;
  const proof = await proveSource(session, await requireTrials(session), await fetchSource(session, settled), revision);
  return { ...settled, proof };
}

/** Version 0.3.1 did not record the snapshot that it took, but saved it. */
export async function findUnrecordedSource(
  session: Session,
  { source, id, needsComparison }: RestoreRecord,
): Promise<LocalFile | null> {
  return (
    session.givenSnapshot ??
    (needsComparison ? null : await session.ports.findKept(session.getFileName(source, id, 'db')))
  );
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

/** Takes a new snapshot if writes have come since the source was read. */
async function takeLateWrites(session: Session, record: RestoreRecord): Promise<RestoreRecord> {
  const { ports, volumes } = session;
  const logs = await session.withFolders(async (volume, folders) => {
    const tail = await volume.readWal(locateOriginal(folders, record.id).wal);
    return tail === null || record.wipedPods?.includes(volume.pod) ? [] : [{ ...tail, pod: volume.pod }];
  });
  let unusable = volumes.length - logs.flat().length;
  // An acknowledged write is on a majority of the volumes.
  const noteLoss = () => ({ ...record, mayLackWrites: record.followsLeader && unusable > volumes.length / 2 });
  for (const { pod, lastEntry } of rankLateWrites(record, logs.flat())) {
    ports.say(`${pod} has the latest writes (term ${lastEntry.term}, index ${lastEntry.index}), so its data is taken.`);
    const copy = await copyOriginal(session, pod, record.id);
    if (copy !== null && continuesSource(copy.contents, record.taken)) return take(session, noteLoss(), copy);
    ports.say(`The data of ${pod} is left out after all: it is damaged, or behind the source.`);
    unusable++;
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
    return await copyFiles(session, volume, locateOriginal(await volume.list(), id), await requireTrials(session));
  } catch (error) {
    if (failedWith(error, 'damaged')) return null;
    throw error;
  }
}
