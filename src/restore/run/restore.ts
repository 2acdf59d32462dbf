/* The sequence of a restore. A new restore and a resumed one use the same steps. */
import { findNextStep, getSourcePod, listWipedPods } from '../plan/next-step.ts';
import type { RestoreRecord } from '../plan/record.ts';
import { RefusalError } from '../plan/refusals.ts';
import { checkRestart } from '../plan/settings.ts';
import { formatKeys, type Contents } from '../plan/source.ts';
import { askMember } from './ask.ts';
import { checkReplayFits } from './checks.ts';
import { confirmResume } from './confirm.ts';
import { openAllVolumes } from './list.ts';
import { prepare } from './prepare.ts';
import { readAgain } from './read-again.ts';
import type { Session } from './session.ts';
import { checkScripts, checkStop, startMembers, stopMembers } from './stop-start.ts';
import { markVolume, saveOriginal, swap, unmark, uploadSource } from './swap.ts';
import { goBack } from './undo.ts';
import { verifyRestore, type Unverified } from './verify.ts';

const MAY_LACK_WRITES = 'it may lack the writes that came after the source was read: too few WALs could be used';
const UNVERIFIED: Readonly<Record<Unverified, string>> = {
  compacted: 'etcd accepts writes, but it has compacted the revision at which it could be compared with the source',
  incomplete: `etcd accepts writes, but ${MAY_LACK_WRITES}`,
  unrecorded: 'etcd accepts writes, but the version that began this restore recorded nothing to compare it with',
  'no-login':
    "all members run on the restored data and have a quorum, but root has no password, so their keys were not compared with the source. With root's certificate, check the keys and disarm any alarms that the source had",
};

export async function restore(session: Session, source: string): Promise<'done' | 'unverified'> {
  const { ports, lock } = session;
  await openAllVolumes(session);
  const swapped = await (lock.record === null ? begin(session, source) : goOn(session, lock.record));
  const record: RestoreRecord = { ...swapped, phase: 'check', isSwapped: true };
  await lock.save(record);
  await startMembers(session);
  const result = await verifyRestore(session, record);
  await lock.save(null);
  if (typeof result === 'string') {
    ports.say(`The restore has ended unverified: ${UNVERIFIED[result]}.`);
    if (result !== 'incomplete' && record.mayLackWrites) ports.say(`In addition, ${MAY_LACK_WRITES}.`);
  } else {
    ports.say(
      `Restored: etcd accepts writes, and each member has the source's ${formatKeys(result.keys ?? 0)} with the hash ${result.hash}.`,
    );
  }
  const bump = typeof result === 'string' ? record.proof?.bump : result.bump;
  if (bump === 0) ports.say("This version of etcd can't bump the revision: restart its clients now.");
  ports.say(`Each volume keeps its old data in a directory *.before-${record.id}.`);
  return typeof result === 'string' ? 'unverified' : 'done';
}

async function begin(session: Session, source: string): Promise<RestoreRecord> {
  await checkStop(session);
  if (session.volumes.some(({ settings }) => settings.layout.isMountPoint))
    await session.ports.checkCanKeep(session.request.run);
  const { record, survey } = await prepare(session, source);
  if (await isSourceCurrent(session, record)) {
    await uploadSource(session, record, await session.listFolders());
  } else {
    if (getSourcePod(source) !== null) await checkReplayFits(session, session.getVolume(source));
    await session.lock.check();
    await session.withFolders((volume, folders) => markVolume(volume, folders, record.id));
  }
  // Check again: the quorum may have returned meanwhile, and a preStop hook could then remove its member.
  await checkScripts(session);
  await session.lock.save(record);
  try {
    return await replaceData(session, record, survey.volumes);
  } catch (error) {
    // A check that had to wait for the stop has refused the source. No data has been moved, so restart the members.
    if (error instanceof RefusalError) await goBack(session, record);
    throw error;
  }
}

/**
 * False if the source has accepted writes since its snapshot. It is then copied again after the stop, so uploading the
 * snapshot now would be wasted.
 */
async function isSourceCurrent(session: Session, { source, taken }: RestoreRecord): Promise<boolean> {
  const pod = getSourcePod(source);
  if (taken === undefined || pod === null) return taken !== undefined;
  const { answer } = await askMember(session, session.getVolume(pod));
  return !answer?.hasLeader || (answer.revision ?? 0) <= taken.revision;
}

async function goOn(session: Session, record: RestoreRecord): Promise<RestoreRecord> {
  session.ports.say(`Resuming the restore ${record.id}.`);
  checkRestart(session.volumes, false);
  const step = findNextStep(record, await session.listFolders());
  if (step === 'start') return record;
  await checkStop(session);
  const losesWrites = step === 'swap-all' || (step === 'read' && !record.followsLeader);
  await confirmResume(session, losesWrites, step === 'read');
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
