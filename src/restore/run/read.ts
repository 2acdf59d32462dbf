/* Reads the volumes, for the listing, for --save and for a restore. Nothing here changes a member or its data. */
import { formatTable } from '../../cli/table.ts';
import { getErrorMessage } from '../../text/error.ts';
import { locateOriginal, type MemberFiles } from '../plan/folders.ts';
import { listClaimsWithoutPod } from '../plan/members.ts';
import type { Taken } from '../plan/record.ts';
import { refuse } from '../plan/refusals.ts';
import {
  formatDoubts,
  formatProblem,
  hasData,
  isCorrupt,
  listDoubts,
  recommendSource,
  type Contents,
} from '../plan/source.ts';
import { failedWith, type LocalFile, type Ports, type Trials, type Volume } from './ports.ts';
import type { Session } from './session.ts';

export interface Survey {
  readonly volumes: readonly Contents[];
  readonly claimsWithoutPod: readonly string[];
}

/** A member's data as a snapshot on the user's machine. */
export interface Copy extends Pick<Taken, 'commit' | 'lastEntry'> {
  readonly file: LocalFile;
  readonly contents: Contents;
}

/** Asks the members that answer, and reads a copy of the files of the others. */
export async function surveyVolumes(session: Session): Promise<Survey> {
  const { ports, etcd } = session;
  const [answers, claims, seen] = await Promise.all([
    Promise.all(session.volumes.map((volume) => volume.ask())),
    ports.kubernetes.listClaims(),
    // etcd-guard is only a second witness, and need not be installed.
    ports.kubernetes.readSeenIndexes().catch(() => null),
  ]);
  const volumes: Contents[] = [];
  for (const [index, volume] of session.volumes.entries()) {
    const claim = claims.find(({ metadata }) => metadata?.name === `${etcd.volumes[0]}-${volume.pod}`);
    const contents = answers[index] ?? (await readFiles(session, volume, volume.settings.layout));
    volumes.push({ ...contents, name: volume.pod, seenIndex: seen?.get(claim?.metadata?.uid ?? '') });
  }
  ports.say(formatVolumes(volumes));
  return { volumes, claimsWithoutPod: listClaimsWithoutPod(etcd, claims) };
}

export async function readFiles(session: Session, volume: Volume, files: MemberFiles): Promise<Contents> {
  const name = volume.pod;
  try {
    if ((await volume.measure(files)) === 0) return { name, revision: 0 };
    const trials = await session.findTrials();
    if (trials === null) return { name, problem: { kind: 'untried' } };
    return (await replayFiles(session, volume, files, trials)).contents;
  } catch (error) {
    if (failedWith(error, 'gone')) throw error;
    session.ports.throwIfInterrupted();
    return {
      name,
      problem: { kind: failedWith(error, 'damaged') ? 'damaged' : 'tool-failed', detail: getErrorMessage(error) },
    };
  }
}

/** The database of a member that was killed lacks its latest writes, which are in the WAL. */
async function replayFiles(
  { ports }: Session,
  volume: Volume,
  files: MemberFiles,
  trials: Trials,
): Promise<Omit<Copy, 'file'>> {
  ports.say(`Reading a copy of the files of ${volume.pod}`);
  const archive = await archiveFiles(ports, volume, files);
  const replayed = await trials.replay(archive);
  await ports.discard(archive);
  const contents = { ...(await trials.examine()), name: volume.pod };
  if (replayed === null) return { contents: { ...contents, problem: { kind: 'bad-wal' } }, commit: 0, lastEntry: null };
  const { clusterId, memberId, commit, lastEntry } = replayed.tail;
  return { contents: { ...contents, clusterId, memberId, committed: replayed.committed }, commit, lastEntry };
}

function archiveFiles(ports: Ports, volume: Volume, files: MemberFiles): Promise<LocalFile> {
  return volume.saveArchive(files).catch((error: unknown) => {
    if (!failedWith(error, 'damaged')) throw error;
    // It may be only the WAL that can't be read.
    ports.say(`${volume.pod}: ${error.message}. Trying without its WAL, so its latest writes may be missing.`);
    return volume.saveArchive({ ...files, wal: '/dev/null' });
  });
}

export async function copyFiles(session: Session, volume: Volume, files: MemberFiles, trials: Trials): Promise<Copy> {
  if ((await volume.measure(files)) === 0) refuse({ kind: 'no-data', source: volume.pod });
  return { ...(await replayFiles(session, volume, files, trials)), file: await trials.save() };
}

/** Takes the member's snapshot, or else its files. Returns null if there is no place for a trial of those. */
export async function copyMember(session: Session, volume: Volume): Promise<Copy | null> {
  const answer = await volume.ask();
  try {
    if (answer !== null) {
      session.ports.say(`Taking a snapshot of ${volume.pod}`);
      const contents = { ...answer, name: volume.pod };
      return { file: await volume.saveSnapshot(), contents, commit: answer.appliedIndex, lastEntry: null };
    }
  } catch (error) {
    if (failedWith(error, 'gone')) throw error;
    session.ports.throwIfInterrupted();
    session.ports.say(`That has failed: ${getErrorMessage(error)}`);
  }
  const trials = await session.findTrials();
  return trials && copyFiles(session, volume, await locateOldFiles(session, volume), trials);
}

/** Finds the member's own files, which an unfinished restore may have moved aside. */
async function locateOldFiles({ lock: { record } }: Session, volume: Volume): Promise<MemberFiles> {
  return record === null ? volume.settings.layout : locateOriginal(await volume.list(), record.id);
}

export async function keepCopy({ ports, snapshots }: Session, { file, contents }: Copy, path: string): Promise<void> {
  const kept = await ports.keep(file, path);
  snapshots.set(kept.sha256, kept);
  ports.say(`Saved the data of ${contents.name} as ${kept.path}`);
}

export async function list(session: Session): Promise<void> {
  const { ports } = session;
  await session.openVolumes();
  const { volumes, claimsWithoutPod } = await surveyVolumes(session);
  const failed = volumes.filter(({ problem }) => problem?.kind === 'tool-failed').map(({ name }) => name);
  if (failed.length > 0) throw new Error(`it failed to read ${failed.join(', ')}, so it recommends no source`);
  const isPartial = volumes.some(({ problem }) => problem?.kind === 'untried');
  if (isPartial) ports.say('Some volumes were not read. A restore compares them once the members are stopped.');
  const best = recommendSource(volumes);
  if (best === undefined) {
    if (!isPartial) ports.say('No volume has sound data that can be read. Restore with --snapshot FILE.');
    return;
  }
  ports.say(
    `Of the volumes that can be read, ${best.name} has the most data. To restore from it, add: --from ${best.name}`,
  );
  const doubts = listDoubts(best, volumes, claimsWithoutPod);
  if (doubts.length > 0) ports.say(formatDoubts(doubts));
}

export async function save(session: Session, pod: string, path: string): Promise<void> {
  await session.openVolumes([pod]);
  const volume = session.getVolume(pod);
  const copy = await copyMember(session, volume);
  if (copy === null) return saveFiles(session, volume, path);
  if (!hasData(copy.contents)) refuse({ kind: 'no-data', source: pod });
  if (copy.contents.problem !== undefined) session.ports.say(`${pod}: ${formatProblem(copy.contents.problem)}`);
  await keepCopy(session, copy, path);
}

/** Only an etcd can make a snapshot of the files, so that is left to the restore. */
async function saveFiles(session: Session, volume: Volume, path: string): Promise<void> {
  const { ports } = session;
  const files = await locateOldFiles(session, volume);
  if ((await volume.measure(files)) === 0) refuse({ kind: 'no-data', source: volume.pod });
  const kept = await ports.keep(await archiveFiles(ports, volume, files), path);
  ports.say(`Saved the files of ${volume.pod} as ${kept.path}, unverified: there is no pod for a trial.`);
  ports.say('That is a tar file. --snapshot restores it, but etcdutl does not.');
  ports.say('For a snapshot, let the scratch pod start, or add --password-file if etcd asks for a login.');
}

const COLUMNS = ['POD', 'REVISION', 'KEYS', 'CLUSTER', 'RAFT INDEX SEEN', 'NOTE'].map((title) => ({ title }));

export function formatVolumes(volumes: readonly Contents[]): string {
  const rows = volumes.map((volume) => {
    const { name, revision, keys, clusterId, seenIndex, problem } = volume;
    const notes = isCorrupt(volume, volumes) ? ['a CORRUPT alarm names it'] : [];
    if (problem !== undefined) notes.push(formatProblem(problem));
    else if (!hasData(volume)) notes.push('empty');
    return [...[name, revision, keys, clusterId, seenIndex].map((cell) => String(cell ?? '-')), notes.join('; ')];
  });
  return formatTable(COLUMNS, rows).trimEnd();
}
