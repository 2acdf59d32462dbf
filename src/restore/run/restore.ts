/* The course of a restore. A new one and one that goes on take the same steps. */
import { findNextStep } from '../plan/next-step.ts';
import type { RestoreRecord } from '../plan/record.ts';
import { RefusalError } from '../plan/refusals.ts';
import { checkRestart } from '../plan/settings.ts';
import type { Contents } from '../plan/source.ts';
import { prepare } from './prepare.ts';
import { prove } from './prove.ts';
import { readAgain } from './read-again.ts';
import { surveyVolumes } from './read.ts';
import type { Session } from './session.ts';
import { checkStop, startMembers, stopMembers } from './stop-start.ts';
import { saveOriginal, swap, uploadSource } from './swap.ts';
import { goBack } from './undo.ts';

const UNVERIFIED = {
  compacted: 'etcd has compacted the revision at which they could be compared',
  unrecorded: 'the version that began this restore did not record it, and the comparison has failed',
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
    ports.say(
      `The restore has ended unverified: etcd takes writes, but its members are not proved to hold the source, since ${UNVERIFIED[proof]}.`,
    );
  } else {
    ports.say(
      `Restored: etcd takes writes, and each member has the source's ${proof.keys} keys with the hash ${proof.hash}.`,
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
  if (findNextStep(record, await session.listFolders()) === 'start') return record;
  await checkStop(session);
  const loss = record.followsLeader ? '' : ' etcd loses the writes that its source lacks.';
  session.ports.say(`All members will be stopped.${loss}`);
  await session.confirm();
  const reopened: RestoreRecord = { ...record, phase: 'swap' };
  await session.lock.save(reopened);
  return replaceData(session, reopened, []);
}

async function replaceData(
  session: Session,
  record: RestoreRecord,
  known: readonly Contents[],
): Promise<RestoreRecord> {
  await stopMembers(session);
  const volumes = await session.listFolders();
  if (findNextStep(record, volumes) !== 'read') return swap(session, record, volumes);
  const settled = await readAgain(session, record, known);
  const exposed = volumes.filter(({ isMountPoint }) => isMountPoint);
  await Promise.all(
    exposed.map((folders) => saveOriginal(session, session.getVolume(folders.pod), folders, record.id)),
  );
  return swap(session, settled, volumes);
}
