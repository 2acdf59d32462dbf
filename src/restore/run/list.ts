/* Prints the listing, and the recovery steps when a run can't open every volume. */
import { ExpectedError } from '../../text/error.ts';
import { locateOriginal } from '../plan/folders.ts';
import { findRestoreToUndo } from '../plan/next-step.ts';
import { formatRecovery, type Recovery } from '../plan/recovery-steps.ts';
import { refuse } from '../plan/refusals.ts';
import { formatDoubts, hasData, listDoubts, mayServeData, recommendSource, type Contents } from '../plan/source.ts';
import { askMember } from './ask.ts';
import type { Volume } from './ports.ts';
import { readFiles } from './replay.ts';
import type { Session } from './session.ts';
import { surveyVolumes, type Survey } from './survey.ts';

export async function list(session: Session): Promise<void> {
  await session.openVolumes();
  const { ports, request, unreachable } = session;
  const survey = await surveyVolumes(session);
  const { volumes } = survey;
  const failed = volumes.filter(({ problem }) => problem?.kind === 'tool-failed').map(({ name }) => name);
  if (unreachable.length > 0) {
    const survivor = findSurvivor(volumes);
    ports.say(`\n${formatRecovery(planRecovery(session, volumes, survivor, listSourceOptions(survivor)), request)}`);
  }
  if (failed.length > 0) {
    throw new ExpectedError(`it failed to read ${failed.join(', ')}, so it can't tell which volume has the most data`);
  }
  if (unreachable.length === 0) recommend(session, survey);
}

function recommend({ ports }: Session, { volumes, claimsWithoutPod }: Survey): void {
  const isPartial = volumes.some(({ problem }) => problem?.kind === 'untried');
  if (isPartial) ports.say('Some volumes were not read. A restore compares them once the members are stopped.');
  const best = recommendSource(volumes);
  if (best === undefined) {
    if (!isPartial) ports.say('No volume has intact data that can be read. Restore with --snapshot FILE.');
    return;
  }
  ports.say(
    `Of the volumes that can be read, ${best.name} has the most data. To restore from it, add: --from ${best.name}`,
  );
  const doubts = listDoubts(best, volumes, claimsWithoutPod);
  if (doubts.length > 0) ports.say(formatDoubts(doubts));
}

/** A volume that we could not read may still have data. */
function isUnread({ problem }: Contents): boolean {
  return problem?.kind === 'untried' || problem?.kind === 'tool-failed';
}

function mayHaveData(volume: Contents): boolean {
  return hasData(volume) || isUnread(volume);
}

function findSurvivor(volumes: readonly Contents[]): string | null {
  return (recommendSource(volumes) ?? volumes.find(isUnread))?.name ?? null;
}

/** Opens the volumes of all members. If one can't be opened, refuses with the steps that get every pod running. */
export async function openAllVolumes(session: Session): Promise<void> {
  await session.openVolumes();
  if (session.unreachable.length === 0) return;
  const { record } = session.lock;
  const recovery = await (record === null ? planNewRun(session) : planUnfinishedRun(session, record.id));
  refuse({ kind: 'unreachable', ...recovery });
}

/** The last step names another source if the steps replace the source's volume, or if the source has no data. */
async function planNewRun(session: Session): Promise<Recovery> {
  const { unreachable, request, sourcePod } = session;
  const replaced = unreachable.filter(({ deadClaims }) => deadClaims.length > 0).map(({ pod }) => pod);
  if (request.task.kind === 'undo') await checkOriginalsInReach(session, replaced);
  const { volumes } = await surveyVolumes(session);
  const source = volumes.find(({ name }) => name === sourcePod);
  if (source !== undefined && mayHaveData(source))
    return planRecovery(session, volumes, source.name, listOwnOptions(session));
  const survivor = findSurvivor(volumes);
  const isSourceLost = source !== undefined || replaced.some((name) => name === sourcePod);
  return planRecovery(session, volumes, survivor, isSourceLost ? listSourceOptions(survivor) : listOwnOptions(session));
}

/** Ignores any quorum: an unfinished restore must be completed, even if most members already run on its data. */
async function planUnfinishedRun(session: Session, id: string): Promise<Recovery> {
  const volumes: Contents[] = [];
  for (const volume of session.volumes) volumes.push(await readDuringRestore(session, volume, id));
  const source = volumes.filter(mayHaveData).find(({ name }) => name === session.sourcePod);
  const survivor = source?.name ?? findSurvivor(volumes);
  return { ...planRecovery(session, volumes, survivor, listOwnOptions(session)), quorum: 'none' };
}

/** Reads the files, which the restore may have moved aside, only if nothing else shows that the data is safe. */
async function readDuringRestore(session: Session, volume: Volume, id: string): Promise<Contents> {
  const { answer } = await askMember(session, volume);
  if (answer !== null) return { ...answer, name: volume.pod };
  if (hasSnapshot(session)) return { name: volume.pod, problem: { kind: 'untried' } };
  return readFiles(session, volume, locateOriginal(await volume.list(), id));
}

/** An unfinished restore that has taken its snapshot has also saved it. */
function hasSnapshot({ request, lock }: Session): boolean {
  return request.snapshot !== null || (request.task.kind === 'restore' && lock.record?.taken !== undefined);
}

/** A finished restore is undone on all volumes or on none, so replacing a lost volume would not allow the undo. */
async function checkOriginalsInReach(session: Session, pods: readonly string[]): Promise<void> {
  if (pods.length === 0) return;
  const id = findRestoreToUndo(null, await session.listFolders(), session.request.force);
  refuse({ kind: 'originals-missing', id, pods, isForcible: false });
}

function listSourceOptions(survivor: string | null): readonly string[] {
  return survivor === null ? ['--snapshot', 'FILE'] : ['--from', survivor];
}

function listOwnOptions({ request: { snapshot, force }, sourcePod }: Session): readonly string[] {
  const forced = force ? ['--force'] : [];
  if (sourcePod !== null) return ['--from', sourcePod, ...forced];
  return [...(snapshot === null ? ['--undo'] : ['--snapshot', snapshot.path]), ...forced];
}

function findQuorum(volumes: readonly Contents[]): Recovery['quorum'] {
  if (volumes.some(mayServeData)) return 'with-data';
  return volumes.some(({ hasLeader }) => hasLeader) ? 'empty' : 'none';
}

function planRecovery(
  session: Session,
  volumes: readonly Contents[],
  survivor: string | null,
  nextOptions: readonly string[],
): Recovery {
  const { unreachable, etcd, request } = session;
  return {
    unreachable,
    isParallel: etcd.isParallel,
    quorum: findQuorum(volumes),
    survivor:
      survivor === null
        ? null
        : {
            pod: survivor,
            file: session.getFileName(survivor, request.run, 'db'),
            isUnread: volumes.some((volume) => volume.name === survivor && isUnread(volume)),
          },
    hasSnapshot: hasSnapshot(session),
    isRequested: request.task.kind !== 'list',
    nextOptions,
  };
}
