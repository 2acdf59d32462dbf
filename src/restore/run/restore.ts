/* The course of a restore. A new one and one that goes on take the same steps. */
import { findNextStep, listWipedPods } from '../plan/next-step.ts';
import type { RestoreRecord } from '../plan/record.ts';
import { RefusalError } from '../plan/refusals.ts';
import { checkRestart } from '../plan/settings.ts';
import { formatKeys, type Contents } from '../plan/source.ts';
import { prepare } from './prepare.ts';
import { prove } from './prove.ts';
import { readAgain } from './read-again.ts';
import { surveyVolumes } from './read.ts';
import type { Session } from './session.ts';
import { checkScripts, checkStop, startMembers, stopMembers } from './stop-start.ts';
import { saveOriginal, swap, unmark, uploadSource } from './swap.ts';
import { goBack } from './undo.ts';

const UNVERIFIED = {
  compacted: 'it has compacted the revision at which it could be compared with the source',
  incomplete: 'it may lack those that came after the source was read, since too few WALs could be used',
  unrecorded: 'it could not be compared with the source, which the version that began this restore did not record',
};

export async function restore(session: Session, source: string): Promise<'done' | 'unverified'> {
  const { ports, lock } = session;
  await session.openVolumes();
  const swapped = await (lock.record === null ? begin(session, source) : goOn(session, lock.record));
  const record: RestoreRecord = { ...swapped, phase: 'check', isSwapped: true };
  await lock.save(record);
  await startMembers(session);
  const proof = await prove(session, record);
  await lock.save(null);
  if (typeof proof === 'string') {
    ports.say(`The restore has ended unverified: etcd takes writes, but ${UNVERIFIED[proof]}.`);
  } else {
    ports.say(
      `Restored: etcd takes writes, and each member has the source's ${formatKeys(proof.keys)} with the hash ${proof.hash}.`,
    );
    if (proof.bump === 0) ports.say("This etcd can't bump the revision: restart its clients now.");
  }
  ports.say(`Each volume keeps its old data in a folder *.before-${record.id}.`);
  return typeof proof === 'string' ? 'unverified' : 'done';
}

async function begin(session: Session, source: string): Promise<RestoreRecord> {
  await checkStop(session);
  if (session.volumes.some(({ settings }) => settings.layout.isMountPoint))
    await session.ports.checkCanKeep(session.request.run);
  const survey = await surveyVolumes(session);
  const record = await prepare(session, source, survey);
  if (record.taken !== undefined) await uploadSource(session, record, await session.listFolders());
  // The quorum may have come back meanwhile.
  await checkScripts(session);
  await session.lock.save(record);
  try {
    return await replaceData(session, record, survey.volumes);
  } catch (error) {
    // The trial had to wait for the stop, and has refused the source. Nothing is moved yet.
    if (error instanceof RefusalError) await goBack(session, record);
    throw error;
  }
}

async function goOn(session: Session, record: RestoreRecord): Promise<RestoreRecord> {
  session.ports.say(`The restore ${record.id} goes on.`);
  checkRestart(session.volumes, false);
  const step = findNextStep(record, await session.listFolders());
  if (step === 'start') return record;
  await checkStop(session);
  const losesWrites = step === 'swap-all' || (step === 'read' && !record.followsLeader);
  session.ports.say(
    `All members will be stopped.${losesWrites ? ' etcd loses the writes that its source lacks.' : ''}`,
  );
  await session.confirm();
  const reopened: RestoreRecord = { ...record, phase: 'swap' };
  await session.lock.save(reopened);
  return replaceData(session, reopened, []);
}

async function replaceData(session: Session, begun: RestoreRecord, known: readonly Contents[]): Promise<RestoreRecord> {
  await stopMembers(session);
  const volumes = await session.listFolders();
  const record = { ...begun, wipedPods: listWipedPods(begun, volumes) };
  if (record.wipedPods.length > 0) await session.lock.save(record);
  const step = findNextStep(record, volumes);
  if (step === 'swap-all') await unmark(session, record);
  if (step !== 'read') return swap(session, record, await session.listFolders());
  const settled = await readAgain(session, record, known);
  const exposed = volumes.filter(({ pod, isMountPoint }) => isMountPoint && !record.wipedPods.includes(pod));
  await Promise.all(
    exposed.map((folders) => saveOriginal(session, session.getVolume(folders.pod), folders, record.id)),
  );
  return swap(session, settled, volumes);
}
